import { binaryTargets } from "./binary-targets.ts";
import type { Target } from "./fuzz.ts";
import { textTargets } from "./text-targets.ts";

export const targets: readonly Target[] = [...binaryTargets, ...textTargets];
