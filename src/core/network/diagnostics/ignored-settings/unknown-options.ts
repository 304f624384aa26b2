import { visible } from "../../../../lib/base/foreign-text.ts";
import { findLabel } from "../../../../lib/base/labels/read.ts";
import { nearestName } from "../../../../lib/base/nearest-name.ts";
import { getOwn } from "../../../../lib/base/records.ts";
import { overlayOptionKeys } from "../../drivers/overlay/options.ts";
import { type IgnoredSetting, leftover, mistake } from "./model.ts";

/** Limits the work, and the length of a response, for a network with very many options. */
const maxCompared = 20;
const maxShownLength = 120;

interface Vocabulary {
  /** Whether a table has the key. */
  readonly isDeclared: (key: string) => boolean;
  /** The options and flags that may have been meant. */
  readonly candidates: readonly string[];
}

/** A warning for each key that no table has, with the one that it resembles. Pure. */
export function unknownOptions(
  options: Readonly<Record<string, string>>,
  { isDeclared, candidates }: Vocabulary,
): readonly IgnoredSetting[] {
  const unknown = Object.keys(options).filter((key) => !isDeclared(key) && !isOfOtherProgram(key));
  const byLastPart = new Map(candidates.map((name) => [lastPartOf(name), name]));

  return unknown.slice(0, maxCompared).flatMap((key) => {
    const ignored = `the option ${quoted(key)} has no effect`;
    const owner = findLabel(key, "network") === undefined ? "service" : "network";
    if (findLabel(key, owner) !== undefined)
      return mistake(`${ignored}: it is a label, so set it on the ${owner} with --label`);

    const typed = lastPartOf(key).replace(/^encrypt(ion)?$/, overlayOptionKeys.encrypted);
    const meant = byLastPart.get(nearestName(typed, [...byLastPart.keys()]) ?? "");
    if (meant === undefined) return leftover(`${ignored}: the driver has no such option`);

    // Some files have both spellings, and so get what they ask for.
    return getOwn(options, meant) === getOwn(options, key) ? [] : mistake(`${ignored}: did you mean ${meant}?`);
  });
}

/** A user's text within a warning. */
export function quoted(text: string): string {
  const shown = text.length > maxShownLength ? `${text.slice(0, maxShownLength).toWellFormed()}…` : text;
  return visible(JSON.stringify(shown));
}

/** Whole keys would all resemble each other, because they begin alike. */
function lastPartOf(name: string): string {
  return name.slice(name.lastIndexOf(".") + 1).replace(/^--/, "");
}

/** A key such as `com.example.team` is a note for another program. */
function isOfOtherProgram(key: string): boolean {
  return key.includes(".") && !/docker|network|driver|bridge|weft/.test(key);
}
