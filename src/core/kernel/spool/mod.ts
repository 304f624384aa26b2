/**
 * Files that one process appends to and another follows: notifications of writes, freeing the beginning, and asking
 * whether somebody still writes. This module knows nothing about their content.
 */

export { freeBeginning, hasWriter } from "./spool-file.ts";
export { FileWatch } from "./watch.ts";
