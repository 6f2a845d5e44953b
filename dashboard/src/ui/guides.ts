// The guides that the dashboard links to, with their titles. Each key is the name of a page in docs/.

export const GUIDES = {
  activity: "See what agents did",
  "approve-one-action": "Approve a call",
  audit: "Audit log",
  cluster: "Clustering",
  "configuration-as-code": "Keep your configuration in git",
  "connect-mcp-hosts": "Connect Claude, Cursor or VS Code",
  dashboard: "Dashboard",
  domains: "Verify a domain",
  fleet: "Manage many agents",
  "gateway-mcp": "Protect an MCP server you didn't write",
  "getting-started": "Quickstart",
  "http-api": "REST API",
  incidents: "Respond to a leaked key",
  limits: "Limits",
  offboarding: "Offboard a person",
  policies: "Write policies",
  "single-sign-on": "Set up single sign-on",
  slack: "Get approvals in Slack or Teams",
  tenants: "Organizations",
  verifying: "Verify tokens",
  webhooks: "Webhooks",
  workloads: "Use workload identity",
};

export type Guide = keyof typeof GUIDES;
