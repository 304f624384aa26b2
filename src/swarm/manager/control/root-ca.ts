// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { create } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { hasCode, messageOf } from "../../../lib/base/errors.ts";
import type { Log } from "../../../lib/base/log.ts";
import { Secret } from "../../../lib/base/secret.ts";
import { shownUrl } from "../../../lib/base/shown-url.ts";
import type { ClusterSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import {
  type CAConfig,
  type ExternalCA,
  type RootCA,
  RootCASchema,
  RootRotationSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { createAuthority, crossSign, type Sources } from "../../shared/ca/authority.ts";
import { createRootRequest } from "../../shared/ca/cross-sign-request.ts";
import type { ExternalCas } from "../../shared/ca/external-cas.ts";
import {
  allowsIntermediates,
  checkGivenRoot,
  isKeyOfRoot,
  isSamePem,
  normalizePem,
} from "../../shared/ca/external-root.ts";
import { verifyCrossSigned } from "../../shared/ca/verify-external.ts";
import { externalUrlsOf } from "./signer.ts";
import { invalid, refusingInvalid } from "./validation/refusals.ts";

interface RootCaMeans extends Sources {
  readonly externalCas: ExternalCas;
  readonly log: Log;
}

/**
 * The cluster's root after a change of the CA settings: unchanged, or with a new, replaced or cancelled rotation
 * (reference: swarm-control-plane 3.5). Writes nothing.
 *
 * @throws {ConnectError} in swarmkit's words if it has some.
 */
export async function planRootCa(
  current: RootCA,
  config: CAConfig,
  means: RootCaMeans,
  signal: AbortSignal,
): Promise<RootCA> {
  const keyPem =
    config.signingCaKey.length === 0 ? undefined : new Secret(new TextDecoder().decode(config.signingCaKey));
  const hasCert = config.signingCaCert.length > 0;
  if (keyPem !== undefined && !hasCert) {
    throw invalid("if a signing CA key is provided, the signing CA cert must also be provided");
  }
  const wantedPem = normalizePem(config.signingCaCert);
  const change = { caKey: config.signingCaKey, lastForcedRotation: config.forceRotate };
  const isCurrent = hasCert && isSamePem(current.caCert, wantedPem);
  // Nobody has the key of the swarm's own root, but the docker command needs a file. The certificate's own file
  // works.
  const isKeyUnsaid =
    keyPem === undefined ? config.externalCas.length === 0 : isSamePem(config.signingCaKey, wantedPem);
  if (isCurrent && isKeyUnsaid && current.caKey.length > 0 && current.rootRotation !== undefined) {
    return withoutRotation({ ...current, lastForcedRotation: config.forceRotate });
  }
  const checkGiven = () => refusingInvalid(() => checkGivenRoot(wantedPem, keyPem, means.clock.wall()));
  const requireExternal = (rootPem: Uint8Array, which: string) =>
    requireReachable({ externalCas: config.externalCas, currentPem: current.caCert, rootPem, which }, means, signal);

  if (current.caKey.length === 0) {
    if (isCurrent && keyPem !== undefined) {
      checkGiven();
      return withoutRotation({ ...current, ...change });
    }
    await requireExternal(current.caCert, "current");
  }
  const { rootRotation } = current;
  if (!hasCert) {
    if (current.lastForcedRotation !== config.forceRotate) {
      const next = await createAuthority(means);
      return await rotateTo({ rootPem: next.certificatePem, keyPem: next.keyPem }, current, config, means, signal);
    }
    if (rootRotation !== undefined && rootRotation.caKey.length === 0)
      await requireExternal(rootRotation.caCert, "next");
    return current;
  }
  checkGiven();
  if (keyPem === undefined) await requireExternal(wantedPem, "desired");
  if (isCurrent) return withoutRotation({ ...current, ...change });
  if (keyPem !== undefined && isKeyOfRoot(current.caCert, keyPem)) {
    throw invalid("Cannot update to a cert with an identical key");
  }
  if (rootRotation !== undefined && isSamePem(rootRotation.caCert, wantedPem)) {
    const { lastForcedRotation } = change;
    return create(RootCASchema, {
      ...current,
      lastForcedRotation,
      rootRotation: { ...rootRotation, caKey: change.caKey },
    });
  }
  return await rotateTo({ rootPem: wantedPem, keyPem }, current, config, means, signal);
}

/** The spec without the signing key and certificate, which must not be stored twice or shown. */
export function withoutSigningMaterial(spec: ClusterSpec): ClusterSpec {
  const { caConfig } = spec;
  if (caConfig === undefined) return spec;
  return { ...spec, caConfig: { ...caConfig, signingCaCert: new Uint8Array(), signingCaKey: new Uint8Array() } };
}

/** Replaces a running rotation, because every node still trusts the current root. */
async function rotateTo(
  next: { readonly rootPem: Uint8Array; readonly keyPem: Secret<string> | undefined },
  current: RootCA,
  config: CAConfig,
  means: RootCaMeans,
  signal: AbortSignal,
): Promise<RootCA> {
  const { rootPem, keyPem } = next;
  if (!allowsIntermediates(current.caCert)) {
    throw invalid("the current root CA allows no intermediate certificates (path length 0), which its rotation needs");
  }
  if (current.caKey.length === 0 && keyPem === undefined) {
    throw invalid("rotating from one external CA to a different external CA is not supported");
  }
  let crossSignedCaCert: Uint8Array;
  try {
    crossSignedCaCert =
      current.caKey.length > 0
        ? await crossSign(
            { certificatePem: current.caCert, keyPem: new Secret(new TextDecoder().decode(current.caKey)) },
            rootPem,
            means,
          )
        : await crossSignElsewhere(
            { rootPem, keyPem: keyPem as Secret<string> },
            current,
            config.externalCas,
            means,
            signal,
          );
  } catch (error) {
    const text = `unable to generate a cross-signed certificate for root rotation: ${messageOf(error)}`;
    throw new ConnectError(text, Code.Internal); // compat: up to the colon
  }
  const caKey = keyPem === undefined ? new Uint8Array() : new TextEncoder().encode(keyPem.reveal());
  return create(RootCASchema, {
    ...current,
    rootRotation: create(RootRotationSchema, { caCert: rootPem, caKey, crossSignedCaCert }),
    lastForcedRotation: config.forceRotate,
  });
}

/** @throws {EngineError} with the external CA's problem. */
async function crossSignElsewhere(
  next: { readonly rootPem: Uint8Array; readonly keyPem: Secret<string> },
  current: RootCA,
  externalCas: readonly ExternalCA[],
  means: RootCaMeans,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const urls = externalUrlsOf(externalCas, current.caCert, current.caCert);
  const order = await createRootRequest(next.rootPem, next.keyPem);
  const signed = await means.externalCas.sign(urls, order, current.caCert, signal);
  verifyCrossSigned(signed, { currentPem: current.caCert, nextPem: next.rootPem }, means.clock.wall());
  return normalizePem(signed);
}

async function requireReachable(
  wanted: {
    readonly externalCas: readonly ExternalCA[];
    readonly currentPem: Uint8Array;
    readonly rootPem: Uint8Array;
    readonly which: string;
  },
  means: RootCaMeans,
  signal: AbortSignal,
): Promise<void> {
  let reason = "none is configured for it";
  for (const url of externalUrlsOf(wanted.externalCas, wanted.rootPem, wanted.currentPem)) {
    try {
      await means.externalCas.check(url, wanted.rootPem, signal);
      return;
    } catch (error) {
      if (!hasCode(error, "unavailable")) throw error;
      reason = error.message;
      means.log.warn("an external CA cannot be used", { url: shownUrl(url), error });
    }
  }
  const text = `there must be at least one valid, reachable external CA corresponding to the ${wanted.which} CA certificate`;
  throw invalid(`${text}: ${reason}`);
}

function withoutRotation(root: RootCA): RootCA {
  const { rootRotation: _, ...rest } = root;
  return create(RootCASchema, rest);
}
