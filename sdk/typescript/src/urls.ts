/** Validates URLs that receive secrets. Errors never quote a URL, because a mistaken one may be a secret. */

import { ConfigurationError } from "./errors.ts";

const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

/** Parses an HTTPS URL. HTTP is allowed on loopback or with `allowHttp`. `what` names the URL in errors. */
export function safeUrl(text: unknown, what: string, allowHttp: boolean | undefined): URL {
  const url = URL.canParse(String(text)) ? new URL(String(text)) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || url.username || url.password) {
    throw new ConfigurationError(`${what} must be a URL such as https://auth.example.com, without a password.`);
  }
  if (url.protocol === "http:" && !LOOPBACK.test(url.hostname) && allowHttp !== true) {
    throw new ConfigurationError(
      `${what} uses plain HTTP, so secrets would reach ${url.host} unencrypted. Use https, or set allowHttp.`,
    );
  }
  return url;
}

/** Rejects anything but an absolute URI, because only a registered identifier can be the target of a call. */
export function resourceIdentifier(text: unknown): string {
  if (typeof text === "string" && /^[a-z][a-z\d+.-]*:[!-~]+$/i.test(text)) return text;
  throw new ConfigurationError(
    'A guard\'s `resource` must be the identifier of a registered resource, such as "https://store.example", ' +
      "not its name or id. `authrai resource list` shows the identifiers.",
  );
}

/** Normalizes an array or a comma-separated string of URLs to an array. */
export function listOf(urls: string | URL | readonly (string | URL)[] | undefined): string[] {
  return [urls ?? []]
    .flat()
    .flatMap((url) => String(url).split(","))
    .map((url) => url.trim())
    .filter(Boolean);
}

/** Returns whether `url` has the origin and query of `base`, and lies under its path, compared by whole segments. */
export function isWithin(url: URL, base: URL): boolean {
  const prefix = base.pathname.replace(/\/?$/, "/");
  // Some servers decode a path, even twice, or drop `;parameters`, before they resolve `..`.
  const climbs = /(\/|%2f|%5c)(\.|%2e){2}($|[/;]|%2f|%5c|%3b)/i.test(url.pathname.replaceAll("%25", "%"));
  return (
    url.origin === base.origin &&
    `${url.pathname}/`.startsWith(prefix) &&
    !climbs &&
    [...base.searchParams].every(([name, value]) => url.searchParams.getAll(name).join() === value)
  );
}
