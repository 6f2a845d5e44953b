// Calls tools with the TypeScript SDK of MCP that the argument names, as
// tests/e2e/gateway/test_sdk_clients.py describes.

import { createInterface } from "node:readline";

const modules =
  process.argv[2] === "sdk"
    ? ["index", "streamableHttp"].map((name) => `@modelcontextprotocol/sdk/client/${name}.js`)
    : ["@modelcontextprotocol/client"];
const sdk = Object.assign({}, ...(await Promise.all(modules.map((name) => import(name)))));

const requestInit = { headers: { Authorization: `Bearer ${process.env.TOKEN}` } };
const transport = new sdk.StreamableHTTPClientTransport(new URL(process.env.MCP_URL), { requestInit });
const client = new sdk.Client({ name: "test", version: "1.0.0" }, { versionNegotiation: { mode: "auto" } });
await client.connect(transport);
const { tools } = await client.listTools();
console.log("connected", transport.protocolVersion, ...tools.map((tool) => tool.name));
for await (const line of createInterface({ input: process.stdin })) {
  if (!line) break;
  const [name, args] = JSON.parse(line);
  console.log("result", JSON.stringify(await client.callTool({ name, arguments: args })));
}
await transport.terminateSession();
await client.close();
console.log("closed");
