// Calls a protected server with every machine-to-machine provider in @modelcontextprotocol/client.

import {
  Client,
  ClientCredentialsProvider,
  CrossAppAccessProvider,
  PrivateKeyJwtProvider,
  StreamableHTTPClientTransport,
} from "@modelcontextprotocol/client";

const keys = JSON.parse(process.env.KEYS);
const secret = JSON.parse(process.env.SECRET);
const expectedIssuer = process.env.AUTHRAI_ISSUER;
const withSecret = { clientId: secret.id, clientSecret: secret.secret_key, expectedIssuer };

const providers = [
  new ClientCredentialsProvider(withSecret),
  new PrivateKeyJwtProvider({ clientId: keys.id, privateKey: keys.jwk.EdDSA, algorithm: "EdDSA", expectedIssuer }),
  new PrivateKeyJwtProvider({ clientId: keys.id, privateKey: keys.pem.ES256, algorithm: "ES256", expectedIssuer }),
  new CrossAppAccessProvider({ ...withSecret, assertion: async () => process.env.ID_JAG }),
];
for (const authProvider of providers) {
  const client = new Client({ name: "test", version: "1.0.0" });
  await client.connect(new StreamableHTTPClientTransport(new URL(process.env.MCP_URL), { authProvider }));
  const toolResult = await client.callTool({ name: "list_files" });
  if (toolResult.content[0].text !== "report.txt") throw new Error(JSON.stringify(toolResult));
  await client.close();
}
console.log("passed");
