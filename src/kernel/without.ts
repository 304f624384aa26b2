/** For tests: with `WEFT_WITHOUT=esp,wireguard` weftd behaves as if this host lacked them. */
export function isWithout(what: "esp" | "wireguard"): boolean {
  return process.env["WEFT_WITHOUT"]?.split(",").includes(what) === true;
}
