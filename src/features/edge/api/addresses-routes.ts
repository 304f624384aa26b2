import type { RouteFor } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { decodeBody } from "../../../lib/api/go-json.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import type { EdgeApi } from "../edge.ts";
import type { addressOperations } from "./addresses-contract.ts";
import { addAddressBody, addressProgramBody, removeAddressBody } from "./bodies.ts";

type Modules = RouteModules & { readonly edge: EdgeApi };
const { jsonRoute } = contractRoutes<typeof addressOperations, Modules>();

/** Weft's own API for `weft address` and `weft http addresses`. Workers only list the floating addresses. */
export const addressRoutes: readonly RouteFor<Modules>[] = [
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
