// What the two OAuth-only test servers share: a login form, and an MCP server whose one tool names the account.

export const LOGIN_PAGE =
  "<!doctype html><form method=post><label>Login <input name=login></label><button>Log in</button></form>";

const TOOL = {
  name: "read_notes",
  description: "Reads your notes.",
  inputSchema: { type: "object", properties: {} },
  annotations: { readOnlyHint: true },
};

/** Returns the response to a JSON-RPC request from `account`. */
export function respond({ id, method, params }, account) {
  const results = {
    initialize: {
      protocolVersion: params?.protocolVersion,
      capabilities: { tools: {} },
      serverInfo: { name: "notes", version: "1" },
    },
    ping: {},
    "tools/list": { tools: [TOOL] },
    "tools/call": { content: [{ type: "text", text: `notes of ${account}` }] },
  };
  if (method in results) return { jsonrpc: "2.0", id, result: results[method] };
  return { jsonrpc: "2.0", id, error: { code: -32601, message: "Method not found" } };
}
