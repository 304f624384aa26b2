import { isUbuntu } from "../../tools/package/debian-programs.ts";

/** The reason to skip a test of the first tier whose programs tools/setup.sh cannot get here. */
export const withoutDebian = isUbuntu() && "its programs come from Debian's archive";
