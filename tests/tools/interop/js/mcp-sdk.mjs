// Calls a protected server with the machine-to-machine providers in @modelcontextprotocol/sdk.

import { ClientCredentialsProvider, PrivateKeyJwtProvider } from "@modelcontextprotocol/sdk/client/auth-extensions.js";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";

const keys = JSON.parse(process.env.KEYS);
const secret = JSON.parse(process.env.SECRET);
const expectedIssuer = process.env.AUTHRAI_ISSUER;

const providers = [
  new ClientCredentialsProvider({ clientId: secret.id, clientSecret: secret.secret_key, expectedIssuer }),
  new PrivateKeyJwtProvider({ clientId: keys.id, privateKey: keys.jwk.EdDSA, algorithm: "EdDSA", expectedIssuer }),
  new PrivateKeyJwtProvider({ clientId: keys.id, privateKey: keys.pem.ES256, algorithm: "ES256", expectedIssuer }),
];
for (const authProvider of providers) {
  const client = new Client({ name: "test", version: "1.0.0" });
  await client.connect(new StreamableHTTPClientTransport(new URL(process.env.MCP_URL), { authProvider }));
  const toolResult = await client.callTool({ name: "list_files" });
  if (toolResult.content[0].text !== "report.txt") throw new Error(JSON.stringify(toolResult));
  await client.close();
}
console.log("passed");
