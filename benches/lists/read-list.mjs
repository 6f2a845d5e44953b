// Reads a whole list with the TypeScript SDK: `read-list.mjs LIST [FILTER=VALUE…]`.

import { AuthRAI } from "@authrai/sdk";

const [name, ...filters] = process.argv.slice(2);
const query = { limit: 100, ...Object.fromEntries(filters.map((pair) => pair.split("="))) };

let count = 0;
for await (const _ of AuthRAI.fromEnv()[name].list(query)) count += 1;
console.log(count);
