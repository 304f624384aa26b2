/** For tests: with `WEFT_WITHOUT=esp,wireguard,nft-bridge,header-writes` weftd behaves as if this host lacked them. */
export function isFeatureDisabled(what: "esp" | "wireguard" | "nft-bridge" | "header-writes"): boolean {
  return process.env["WEFT_WITHOUT"]?.split(",").includes(what) === true;
}
