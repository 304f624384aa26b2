// Edits of the shop that must not reach its visitors.
import type { Checkout, Revert } from "./checkout.ts";

/** The application loads for eight seconds, and then fails. */
export async function addCrash(checkout: Checkout): Promise<Revert> {
  await checkout.changeCode();
  return await checkout.edit("app/web.py", (text) => `${text}\nimport time\ntime.sleep(8)\nimport payments\n`);
}

/** The check requests a page that does not exist. */
export function addWrongCheck(checkout: Checkout): Promise<Revert> {
  const check = { test: "wget -qO- http://127.0.0.1:8000/helth", interval: "5s" };
  return checkout.set(["services", "web", "healthcheck"], check);
}
