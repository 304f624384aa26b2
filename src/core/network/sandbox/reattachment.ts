// Changes a sandbox's endpoints by the leader's answer to a repeated request (cluster/attachment-renewal.ts).
import { runAll } from "../../../lib/base/errors.ts";
import type { Endpoint, EndpointRequest } from "../model/model.ts";
import type { Reattachment } from "../model/swarm.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";
import { type Attachments, keep, type Resolved } from "./attachments.ts";
import type { EndpointApplier } from "./endpoint-applier.ts";
import type { SandboxEndpoints } from "./endpoints.ts";
import { attachedOf, isImplicitGateway, type LiveSandbox } from "./live-sandbox.ts";

export interface AnsweredRequest {
  readonly request: EndpointRequest;
  /** The endpoint whose attachment was freed; undefined if the request is suspended. */
  readonly former: Endpoint | undefined;
  readonly answer: Reattachment;
}

interface ReattachmentDeps {
  readonly catalogue: Catalogue;
  readonly attachments: Attachments;
  readonly endpoints: SandboxEndpoints;
  readonly applier: EndpointApplier;
}

/**
 * The sandbox must be locked. It may have been closed or disconnected while the leader was asked.
 * @returns the endpoint, if the sandbox has one for the request now.
 */
export async function applyReattachment(
  deps: ReattachmentDeps,
  { live, request, former, answer }: AnsweredRequest & { readonly live: LiveSandbox | undefined },
  signal: AbortSignal,
): Promise<Endpoint | undefined> {
  const { catalogue, attachments, endpoints, applier } = deps;
  const isWanted = former === undefined ? live?.suspended.has(request) : catalogue.endpoint(former.id) !== undefined;
  if (live === undefined || isWanted !== true) {
    if (answer.kind === "granted") await attachments.detach(live, answer.attachmentId);
    return undefined;
  }

  const others = attachedOf(live, catalogue)
    .filter((attached) => attached.endpoint.id !== former?.id && !isImplicitGateway(attached))
    .map(keep);
  const settle = async (wanted: readonly Resolved[]) =>
    applier.settle(live, await endpoints.plan(live, wanted, signal), signal);

  if (answer.kind !== "granted") {
    if (answer.kind === "refused") live.suspended.add(request);
    else live.suspended.delete(request);
    if (former !== undefined) await settle(others);
    return undefined;
  }

  try {
    await settle([...others, attachments.adopt(live, request, answer)]);
  } catch (error) {
    // A sandbox whose weftd stops is taken over by the next one.
    if (signal.aborted) throw error;
    live.suspended.add(request);
    await runAll("undo an attachment", [() => settle(others), () => attachments.detach(live, answer.attachmentId)]);
    throw error;
  }
  live.suspended.delete(request);
  live.attachments.delete(former?.attachmentId ?? "");
  return catalogue.endpointsOf(live.id).find(({ networkId }) => networkId === answer.networkId);
}
