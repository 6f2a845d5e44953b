// Acts for a person with the TypeScript SDK of MCP that the argument names, as tests/e2e/people/test_browser_clients.py
// describes.

import { createInterface } from "node:readline";

const isFirstVersion = process.argv[2] === "sdk";
const modules = isFirstVersion
  ? ["index", "auth", "streamableHttp"].map((name) => `@modelcontextprotocol/sdk/client/${name}.js`)
  : ["@modelcontextprotocol/client"];
const sdk = Object.assign({}, ...(await Promise.all(modules.map((name) => import(name)))));

const { MCP_URL, REDIRECT_URI, DOCUMENT_URL } = process.env;
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const stored = {};
const storage = (read, save) => ({
  [read]: () => stored[read],
  [save]: (value) => {
    stored[read] = value;
  },
});
const authProvider = {
  redirectUrl: REDIRECT_URI,
  clientMetadataUrl: DOCUMENT_URL,
  clientMetadata: {
    client_name: "TypeScript SDK",
    redirect_uris: [REDIRECT_URI],
    grant_types: ["authorization_code", "refresh_token"],
  },
  ...storage("clientInformation", "saveClientInformation"),
  ...storage("tokens", "saveTokens"),
  ...storage("codeVerifier", "saveCodeVerifier"),
  ...storage("discoveryState", "saveDiscoveryState"),
  invalidateCredentials: () => delete stored.tokens,
  redirectToAuthorization: (url) => {
    stored.authorizationUrl = url.href;
  },
};
const transport = () => new sdk.StreamableHTTPClientTransport(new URL(MCP_URL), { authProvider });

async function listFiles() {
  const client = new sdk.Client({ name: "test", version: "1.0.0" });
  await client.connect(transport());
  const toolResult = await client.callTool({ name: "list_files" });
  await client.close();
  return `${toolResult.content[0].text} ${stored.tokens.access_token}`;
}

async function expectRefusal() {
  const outcome = await listFiles().catch((error) => error);
  if (!(outcome instanceof sdk.UnauthorizedError)) throw outcome;
}

await expectRefusal();
console.log(stored.authorizationUrl);
const callback = new URL((await input.next()).value).searchParams;
await transport().finishAuth(isFirstVersion ? callback.get("code") : callback);
console.log(await listFiles());
// The SDK refreshes when the server rejects its token.
stored.tokens.access_token = "spoiled";
console.log(await listFiles());
await input.next();
await expectRefusal();
console.log("refused");
