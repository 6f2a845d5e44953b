// Prints how Node.js reads each value. differential.rs describes the format.

import { posix, win32 } from "node:path";
import { json } from "node:stream/consumers";
import { fileURLToPath, parse } from "node:url";

// The legacy parser is deprecated, and still in use.
process.noDeprecation = true;

const resolve = (path) => posix.resolve("/work/tree", path);

const resolvers = {
  path: resolve,
  "path.win32": (path) => win32.resolve("W:\\tree", path).toLowerCase().replaceAll("\\", "/"),
  decodeURIComponent: (path) => resolve(decodeURIComponent(path)),
  // The MCP filesystem server removes surrounding whitespace and quotes.
  "trim and NFC": (path) => resolve(path.trim().replace(/^["']|["']$/g, "")).normalize("NFC"),
  "file URL": (path) => resolve(fileURLToPath(new URL(path, "file:///work/tree/"))),
};

const parsers = { URL: (url) => new URL(url), "url.parse": parse };

function readPath(resolver, folder, path) {
  return [resolver(folder), resolver(path)];
}

function readUrl(parser, _pattern, url) {
  const { protocol, hostname, port } = parser(url);
  const defaultPort = protocol === "https:" ? "443" : "80";
  return [hostname ?? "", port || defaultPort, defaultPort];
}

function readings(readers, read, [bound, value]) {
  return Object.entries(readers).flatMap(([name, reader]) => {
    try {
      return [[name, ...read(reader, bound, value)]];
    } catch (error) {
      // Anything but a rejection of the value is a mistake in this script.
      if (error instanceof URIError || error.code?.startsWith("ERR_INVALID_")) return [];
      throw error;
    }
  });
}

const [readers, read] = process.argv[1] === "Folder" ? [resolvers, readPath] : [parsers, readUrl];
const pairs = /** @type {[string, string][]} */ (await json(process.stdin));
console.log(JSON.stringify(pairs.map((pair) => readings(readers, read, pair))));
