import { EngineError } from "../../../../lib/base/errors.ts";
import { findLabel } from "../../../../lib/base/labels/read.ts";
import { getOwn } from "../../../../lib/base/records.ts";
import type { NetworksConfig } from "../../model/config.ts";
import type { NetworkSpec } from "../../model/model.ts";
import { mergeConfig } from "../../networks/local/config-from.ts";
import { withSwarmScope } from "./exceptions.ts";
import {
  type Exception,
  type IgnoredSetting,
  isDeclaredDriver,
  leftover,
  mistake,
  type RequestedNetwork,
  type Setting,
} from "./model.ts";
import { networkFlags, networkOptions } from "./table.ts";
import { quoted, unknownOptions } from "./unknown-options.ts";

interface Context {
  /** The network that `--config-from` names, if this host has it. */
  readonly config?: NetworkSpec | undefined;
  /** The options that the daemon gives to all networks of a driver. They need not fit each one. */
  readonly defaults?: NetworksConfig["networkOptions"];
}

/** One value of a declared setting. */
interface Given {
  readonly setting: Setting;
  readonly value: string;
  /** As the user has typed it. */
  readonly typed: string;
}

/** Limits the length of a warning. */
const maxNamed = 8;

/**
 * A warning for each setting of a network that has no effect. Docker accepts them all, so none is refused. Settings with
 * the same reason share a warning. Pure.
 */
export function ignoredSettings(requested: RequestedNetwork, context: Context = {}): readonly IgnoredSetting[] {
  const { spec, scope } = requested;
  if (!isDeclaredDriver(spec.driver)) return [];
  // Its driver is not known until another network uses it.
  if (spec.configOnly && scope === "local") return unknownOptionsOf(spec, [...networkOptions.keys()]);

  const { config, defaults = {} } = context;
  const merged = config === undefined || spec.driver === "overlay" ? spec : mergeConfig(spec, config);
  const { driver } = spec;
  const ofDriver = [...networkOptions].filter(([, { drivers }]) => drivers.includes(driver)).map(([key]) => key);
  try {
    return [
      ...unknownOptionsOf(merged, ofDriver),
      ...optionsAmongLabels(merged, ofDriver),
      ...labelsOfServices(merged),
      ...replacedByConfig(spec, merged),
      ...ineffectiveSettings({ ...requested, spec: merged }, defaults),
    ];
  } catch (error) {
    // Nothing has checked the values in a config-only network yet.
    if (error instanceof EngineError) return [mistake(error.message)];
    throw error;
  }
}

function unknownOptionsOf({ options }: NetworkSpec, ofDriver: readonly string[]): readonly IgnoredSetting[] {
  return unknownOptions(options, {
    isDeclared: (key) => networkOptions.has(key),
    candidates: [...networkFlags.keys(), ...ofDriver],
  });
}

/** Plain words such as `parent` may be the user's own labels. */
function optionsAmongLabels({ labels, options }: NetworkSpec, ofDriver: readonly string[]): readonly IgnoredSetting[] {
  return ofDriver
    .filter((key) => key.includes(".") && Object.hasOwn(labels, key) && !Object.hasOwn(options, key))
    .map((key) => mistake(`the label ${key} has no effect: it is an option, so set it with --opt or driver_opts`));
}

function labelsOfServices({ labels }: NetworkSpec): readonly IgnoredSetting[] {
  return Object.keys(labels)
    .filter((name) => findLabel(name, "service") !== undefined && findLabel(name, "network") === undefined)
    .slice(0, maxNamed)
    .map((name) => leftover(`the label ${quoted(name)} has no effect on a network: set it on the services`));
}

function replacedByConfig(requested: NetworkSpec, merged: NetworkSpec): readonly IgnoredSetting[] {
  const kept = new Set(givenFlags(merged).map(({ typed }) => typed));
  const replaced = givenFlags(requested).filter(({ typed }) => !kept.has(typed));
  if (replaced.length === 0) return [];

  return [mistake(warningAbout(replaced, "with --config-from: the config-only network decides that"))];
}

function ineffectiveSettings(
  network: RequestedNetwork,
  defaults: NetworksConfig["networkOptions"],
): readonly IgnoredSetting[] {
  const given = [...givenOptions(network.spec, defaults), ...givenFlags(network.spec)];
  const byReason = Map.groupBy(given, (one) => whyIgnored(one, network));
  return [...byReason].flatMap(([reason, settings]) => {
    if (reason === undefined) return [];
    const text = warningAbout(settings, reason);
    return reason === reasonOf(withSwarmScope) ? mistake(text) : leftover(text);
  });
}

function whyIgnored({ setting, value }: Given, network: RequestedNetwork): string | undefined {
  const { drivers, exceptions = [], reachesNodes } = setting;
  const { driver } = network.spec;
  if (!drivers.some((one) => one === driver)) return `with the driver ${driver}, only with ${listOf(drivers)}`;

  const all = reachesNodes ? exceptions : [withSwarmScope, ...exceptions];
  const found = all.find(({ applies }) => applies(network, value));
  return found && reasonOf(found);
}

function reasonOf({ when, advice }: Exception): string {
  return advice === undefined ? when : `${when}: ${advice}`;
}

function givenOptions({ options }: NetworkSpec, defaults: NetworksConfig["networkOptions"]): readonly Given[] {
  return [...networkOptions].flatMap(([key, setting]) => {
    const value = getOwn(options, key);
    const isDefault = Object.values(defaults).some((ofDriver) => getOwn(ofDriver, key) === value);
    if (value === undefined || isDefault) return [];

    return { setting, value, typed: value === "" ? key : `${key}=${value}` };
  });
}

function givenFlags(spec: NetworkSpec): readonly Given[] {
  return [...networkFlags].flatMap(([flag, setting]) =>
    setting.valuesIn(spec).map((value) => ({ setting, value, typed: `${flag} ${value}`.trim() })),
  );
}

function warningAbout(settings: readonly Given[], reason: string): string {
  const names = settings.slice(0, maxNamed).map(({ typed }) => quoted(typed));
  if (settings.length > maxNamed) names.push(`${settings.length - maxNamed} more`);

  return `${listOf(names)} ${settings.length === 1 ? "has" : "have"} no effect ${reason}`;
}

function listOf(names: readonly string[]): string {
  return names.length < 2 ? names.join() : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}
