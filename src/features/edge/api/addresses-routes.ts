import { decodeBody } from "../../../lib/api/go-json.ts";
import { addAddressBody, addressProgramBody, removeAddressBody } from "../../../server/api/contract/bodies.ts";
import type { Route } from "../../../server/api/modules.ts";
import { jsonRoute } from "../../../lib/api/contract-routes.ts";

/** Weft's own API for `weft address` and `weft http addresses`. Workers only list the floating addresses. */
export const weftAddressRoutes: readonly Route[] = [
  jsonRoute("GET /weft/addresses", async (_call, { edge }) => edge.addresses.list()),
  jsonRoute(
    "POST /weft/addresses",
    async (call, { edge }) =>
      await edge.addresses.add(decodeBody(addAddressBody, await call.json(), "address"), call.signal),
  ),
  jsonRoute("POST /weft/addresses/remove", async (call, { edge }) => {
    await edge.addresses.remove(decodeBody(removeAddressBody, await call.json(), "address").address);
    return {};
  }),
  jsonRoute("GET /weft/http/addresses", ({ signal }, { edge }) => edge.proxyAddresses.status(signal)),
  jsonRoute("POST /weft/http/addresses", async (call, { edge }) => {
    const { program } = decodeBody(addressProgramBody, await call.json(), "program");
    await edge.proxyAddresses.setProgram(program, call.signal);
    return {};
  }),
];
