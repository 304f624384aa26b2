import { expandTemplate, type TemplateFunction } from "../../base/go-template.ts";
import { SettingsError } from "./model.ts";
import type { SettingsFile } from "./options.ts";

/** Traefik's `normalize`, and those of Sprig's functions for texts that settings commonly use. */
const functions: Readonly<Record<string, TemplateFunction>> = {
  normalize: ([text = ""]) => text.match(/[\p{L}\p{N}]+/gu)?.join("-") ?? "",
  default: ([fallback = "", text = ""]) => text || fallback,
  lower: ([text = ""]) => text.toLowerCase(),
  upper: ([text = ""]) => text.toUpperCase(),
  trim: ([text = ""]) => text.trim(),
  trimPrefix: ([prefix = "", text = ""]) => (text.startsWith(prefix) ? text.slice(prefix.length) : text),
  trimSuffix: ([suffix = "", text = ""]) => (text.endsWith(suffix) ? text.slice(0, text.length - suffix.length) : text),
  replace: ([old = "", next = "", text = ""]) => text.split(old).join(next),
};

/** The rule of a service's routers that have none. Pure. @throws if the template cannot be run. */
export function defaultRuleOf(template: string, name: string, labels: Readonly<Record<string, string>>): string {
  const fields = { Name: name.replace(/^\//, ""), Labels: new Map(Object.entries(labels)) };
  return expandTemplate(template, { fields, functions });
}

/**
 * Runs a file of the file provider as a template, as Traefik does. Pure.
 * @param variables those of Traefik's container; undefined if they are unknown.
 * @throws {SettingsError}
 */
export function expandFile(file: SettingsFile, variables: ReadonlyMap<string, string> | undefined): SettingsFile {
  let missing: string | undefined;
  const env: TemplateFunction = ([name = ""]) => {
    if (variables === undefined) missing ??= name;
    return variables?.get(name) ?? "";
  };
  let text: string;
  try {
    text = expandTemplate(file.text, { fields: {}, functions: { ...functions, env } });
  } catch {
    // The error quotes the file.
    throw new SettingsError(`${file.name} has a template that Weft cannot run: write its result in its place`);
  }
  if (missing === undefined) return { ...file, text };
  throw new SettingsError(
    `${file.name} uses the variable ${missing} of Traefik's service: write its value in its place`,
  );
}
