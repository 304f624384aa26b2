import type { ImageSettings } from "./plan/plan.ts";
import type { HistoryLine } from "./stages.ts";

/** The parts of an image's configuration document. */
export interface ImageContents {
  /** The document of the image below; undefined: none. */
  readonly base: Readonly<Record<string, unknown>> | undefined;
  /** Such as `linux/arm64`. */
  readonly platform: string;
  readonly settings: ImageSettings;
  /** The lines of the new steps. */
  readonly history: readonly HistoryLine[];
  readonly diffIds: readonly string[];
  /** More fields of the document. */
  readonly extra?: Readonly<Record<string, unknown>>;
}

/** The configuration document of an image, as BuildKit writes it. The same parts give the same bytes. Pure. */
export function imageDocument({ base, platform, settings, history, diffIds, extra }: ImageContents): Uint8Array {
  const [os = "", architecture = "", variant = ""] = platform.split("/");
  const below = Array.isArray(base?.["history"]) ? (base["history"] as readonly HistoryLine[]) : [];
  const text = (value: unknown) => (typeof value === "string" ? value : undefined);
  const ownVariant = base === undefined ? variant : text(base["variant"]);
  const lines = withTimes(below, history, text(base?.["created"]));
  const document = {
    architecture: text(base?.["architecture"]) || architecture,
    ...(settings.author === "" ? {} : { author: settings.author }),
    config: settings.config,
    created: lines.at(-1)?.created ?? text(base?.["created"]),
    history: lines,
    os: text(base?.["os"]) || os,
    rootfs: { type: "layers", diff_ids: diffIds },
    ...(ownVariant === undefined || ownVariant === "" ? {} : { variant: ownVariant }),
    ...extra,
  };
  return new TextEncoder().encode(JSON.stringify(document));
}

/**
 * compat: a step without a layer has the time of the layer before it. The first ones have the time of the first new
 * layer, and if there is none, the time of the image below.
 */
function withTimes(
  below: readonly HistoryLine[],
  added: readonly HistoryLine[],
  baseCreated: string | undefined,
): readonly HistoryLine[] {
  let created = added.find((line) => line.created !== undefined)?.created ?? baseCreated;
  const dated = added.map((line) => {
    created = line.created ?? created;
    return created === undefined ? line : { created, ...line };
  });
  return [...below, ...dated];
}
