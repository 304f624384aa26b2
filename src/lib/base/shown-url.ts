// A URL may have a password, a token as its user, or a signed query. Errors, logs and statuses show URLs only through
// this file. A URL whose path is the secret, such as a webhook's, is a `Secret` and is not shown at all.

/** compat: dockerd and BuildKit hide a user and password with this word. */
const mask = "xxxxx";
const maskedAccount = `${mask}:${mask}@`;

/** compat: the parameters of the registry protocol, which say what was asked for and are in dockerd's errors. */
const plainParameter = /^(?:account|client_id|digest|from|mount|n|offline_token|scope|service)=[^;?]*$/;

/**
 * A URL with its scheme, host and path, and without anything that may be a secret. It may be mistyped or lack its
 * scheme, because errors quote such ones. A URL without secrets stays as it is written. Pure.
 */
export function shownUrl(url: string): string {
  const [scheme = ""] = /^\s*[a-z][a-z\d+.-]*:\/\/+/i.exec(url) ?? [];
  const rest = url.slice(scheme.length);

  // A password with a "/", "?" or "#" that is not encoded seems to end the host, and leaves an invalid one.
  const [authority = ""] = rest.split(/[/?#]/, 1);
  const isHostValid = scheme.endsWith("///") || (!authority.endsWith(":") && URL.canParse(`http://${authority}`));
  const accountLength = (isHostValid ? authority : rest).lastIndexOf("@") + 1;
  const account = rest.slice(0, accountLength);
  // That "@" may also be in the middle of a query.
  if (account.includes("?")) return scheme + mask;

  // ssh takes no token in the place of the user.
  const isPlain = account === "" || (/ssh|sftp/i.test(scheme) && !account.includes(":"));
  return scheme + (isPlain ? account : maskedAccount) + shownPlace(rest.slice(accountLength));
}

/** A text of another program or server, with `shownUrl` applied to each URL in it. Pure. */
export function withShownUrls(text: string): string {
  if (!text.includes("://")) return text;
  return text.replace(/[a-z][a-z\d+.-]{0,30}:\/\/[^\s"]+/gi, (found) => {
    const [punctuation = ""] = /[\\'`)>,.:;]{1,4}$/.exec(found) ?? [];
    return shownUrl(found.slice(0, found.length - punctuation.length)) + punctuation;
  });
}

/** Takes the part of a URL from its host on. */
function shownPlace(place: string): string {
  const [, path = "", query, fragment] = /^([^?#]*)(?:\?([^#]*))?(?:#(.*))?$/s.exec(place) ?? [];
  return [
    // The path of a caching proxy has another URL, and so has a list of URLs.
    path.replace(/:\/\/[^/]*@/g, `://${maskedAccount}`),
    query === undefined ? "" : `?${shownQuery(query)}`,
    fragment === undefined ? "" : `#${shownFragment(fragment)}`,
  ].join("");
}

/** A plain fragment is the branch and directory of a git address. */
function shownFragment(fragment: string): string {
  return /[=@?]/.test(fragment) ? mask : fragment;
}

/** The names of parameters are hidden too, because a token may stand alone. */
function shownQuery(query: string): string {
  const all = query.split("&").filter((parameter) => parameter !== "");
  const plain = all.filter((parameter) => plainParameter.test(parameter));
  return plain.length === all.length ? query : [...plain, mask].join("&");
}
