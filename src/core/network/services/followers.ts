import { enterGroup, leaveGroup } from "../../../lib/base/groups.ts";
import type { RestartBarrier } from "../model/restart-barrier.ts";
import type { HeldServices } from "./held-services.ts";
import type { ServiceState, ServiceTable } from "./service-table.ts";

/** A program outside the kernel that sends requests to services' tasks on a network, such as an HTTP proxy. */
export interface ServiceFollower {
  /** Called with a service's complete state after each change; without backends when the service is gone. */
  readonly onChange: (service: ServiceState) => void;
  /** Called when `isHeld` has changed for a service on any network. */
  readonly onHoldChange?: (serviceId: string) => void;
  /**
   * Resolves when a task that was reported as draining gets no new requests and has answered the others. Never rejects.
   */
  readonly diverted: (endpointId: string) => Promise<void>;
}

export interface FollowedServices extends Disposable {
  /** The services that are known now. */
  services(): readonly ServiceState[];
  /** Whether the service's clients are to wait for its next task. */
  isHeld(serviceId: string): boolean;
  /** Resolves when the known services may replace what the follower has from before a restart. */
  readonly complete: Promise<void>;
}

interface ServiceFollowersDeps {
  readonly services: ServiceTable;
  readonly held: Pick<HeldServices, "has" | "changes">;
  readonly barrier: RestartBarrier;
}

/** Reports the tasks to followers, and lets stopping tasks wait for them. */
export class ServiceFollowers {
  readonly #deps: ServiceFollowersDeps;
  readonly #followers = new Map<string, Set<ServiceFollower>>();

  constructor(deps: ServiceFollowersDeps) {
    this.#deps = deps;
  }

  follow(networkId: string, follower: ServiceFollower): FollowedServices {
    const { services, held, barrier } = this.#deps;
    enterGroup(this.#followers, networkId, follower);
    const stack = new DisposableStack();
    const complete = Promise.withResolvers<void>();
    stack.use(services.watch(networkId, follower.onChange));
    stack.use(held.changes.listen((serviceId) => follower.onHoldChange?.(serviceId)));
    stack.use(barrier.whenKnown(networkId, complete.resolve));
    stack.defer(() => {
      leaveGroup(this.#followers, networkId, follower);
      complete.resolve();
    });
    return {
      services: () => services.services(networkId),
      isHeld: (serviceId) => held.has(serviceId),
      complete: complete.promise,
      [Symbol.dispose]: () => stack.dispose(),
    };
  }

  /** Resolves when no follower needs the draining task any more. */
  async diverted(networkId: string, endpointId: string): Promise<void> {
    await Promise.all([...(this.#followers.get(networkId) ?? [])].map((follower) => follower.diverted(endpointId)));
  }
}
