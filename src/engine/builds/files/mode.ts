// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../base/errors.ts";
import { getOwn } from "../../../base/records.ts";

/** Gives the new permissions of a file or directory. */
export type ModeChange = (mode: number, isDirectory: boolean) => number;

const shifts = { u: 6, g: 3, o: 0 } as const;
const bits: Readonly<Record<string, number>> = { r: 4, w: 2, x: 1 };
const special = { u: 0o4000, g: 0o2000, o: 0 } as const;
const sticky = 0o1000;

/**
 * Parses the value of `--chmod`: octal digits, or letters as chmod(1) reads them (`u=rwX,go-w`). Empty: nothing changes.
 * @throws {EngineError} `invalid`
 */
export function parseMode(text: string): ModeChange {
  if (text === "") return (mode) => mode;
  if (/^[0-7]{1,5}$/.test(text) && Number.parseInt(text, 8) <= 0o7777) {
    const mode = Number.parseInt(text, 8);
    return () => mode;
  }
  const clauses = text.split(",").map((clause) => {
    const [, who = "", actions = ""] = /^([ugoa]*)((?:[-+=](?:[ugo]|[rwxXst]*))+)$/.exec(clause) ?? [];
    if (actions === "")
      throw new EngineError(
        "invalid",
        `invalid chmod parameter: '${text}'. it should be octal string and between 0 and 07777`,
      );
    const classes = (who === "" || who.includes("a") ? ["u", "g", "o"] : [...new Set(who)]) as (keyof typeof shifts)[];
    return { classes, hasAll: who === "" || who.includes("a"), actions: [...actions.matchAll(/([-+=])([^-+=]*)/g)] };
  });
  return (before, isDirectory) => {
    let mode = before;
    for (const { classes, hasAll, actions } of clauses) {
      for (const [, operator = "", letters = ""] of actions) {
        const change = (set: number, cleared: number) => {
          if (operator === "+") mode |= set;
          else if (operator === "-") mode &= ~set;
          else mode = (mode & ~cleared) | set;
        };
        const now = mode;
        for (const name of classes) {
          // As in chmod(1), `=` leaves the setuid and setgid bits of a directory.
          const cleared = (7 << shifts[name]) | (isDirectory ? 0 : special[name]);
          change(
            (permissionsOf(letters, now, isDirectory) << shifts[name]) | (letters.includes("s") ? special[name] : 0),
            cleared,
          );
        }
        if (hasAll) change(letters.includes("t") ? sticky : 0, sticky);
      }
    }
    return mode;
  };
}

function permissionsOf(letters: string, mode: number, isDirectory: boolean): number {
  if (letters === "u" || letters === "g" || letters === "o") return (mode >> shifts[letters]) & 7;
  let permissions = 0;
  for (const letter of letters) permissions |= getOwn(bits, letter) ?? 0;
  if (letters.includes("X") && (isDirectory || (mode & 0o111) !== 0)) permissions |= 1;
  return permissions;
}
