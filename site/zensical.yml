# The documentation site. build.py adds the URLs and the generated reference, then runs Zensical in target/docs.
site_name: AuthRAI
site_description: A self-hosted identity and token service for AI agents
copyright: AuthRAI is licensed under Apache-2.0.
docs_dir: pages
extra_css: [fonts/inter/index.css, fonts/jetbrains-mono/index.css, assets/site.css]

theme:
  custom_dir: theme
  logo: assets/logo.svg
  favicon: assets/logo.svg
  # The default fonts load from Google.
  font: false
  features:
    - content.code.copy
    - content.tabs.link
    - navigation.footer
    - navigation.path
    - navigation.prune
    - navigation.tabs
    - navigation.tabs.sticky
    - toc.follow
  palette:
    - media: (prefers-color-scheme)
      toggle: { icon: lucide/sun-moon, name: Switch to light mode }
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: { icon: lucide/sun, name: Switch to dark mode }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: { icon: lucide/moon, name: Follow the system }

markdown_extensions:
  - attr_list
  - md_in_html
  - sane_lists
  - tables
  - toc: { permalink: true, toc_depth: 3 }
  - pymdownx.highlight
  - pymdownx.superfences
  - pymdownx.tabbed: { alternate_style: true }

# Every page in docs/ must be listed. The generated pages are appended to the API and CLI sections.
nav:
  - Get started:
      - Introduction: README.md
      - Install: install.md
      - Tutorials:
          - Get started with the REST API: getting-started.md
          - Protect an MCP server: gateway-mcp.md
          - Run a cluster: cluster.md
      - Concepts: concepts.md
      - Dashboard: dashboard.md
      - Compare alternatives: comparison.md
      - FAQ: faq.md
  - Guides:
      - Protect MCP servers and APIs:
          - Connect Claude, Cursor or VS Code: connect-mcp-hosts.md
          - Keep API keys away from agents: gateway-http.md
          - Let a coding agent push with git: gateway-git.md
          - Use personal accounts (preview): gateway-accounts.md
          - Share a gateway with your team: team.md
          - Protect your own MCP server: mcp.md
      - Build agents and services:
          - SDKs: sdks.md
          - Guard a tool: tools.md
          - Delegate to a sub-agent: delegation.md
          - Use workload identity: workloads.md
          - Verify tokens: verifying.md
          - Log in to Vault: vault.md
      - Control access:
          - Token rules and call rules: token-and-call-rules.md
          - Write policies: policies.md
          - Rule recipes: recipes.md
          - Approve a call: approve-one-action.md
          - Get approvals in Slack or Teams: slack.md
          - Give an agent a budget: budgets.md
          - Limit the damage of prompt injection: prompt-injection.md
          - Test your policies: test-policies.md
      - Manage your organization:
          - Set up single sign-on: single-sign-on.md
          - Keep your configuration in git: configuration-as-code.md
          - Offboard a person: offboarding.md
          - Respond to a leaked key: incidents.md
      - Audit and monitor:
          - See what agents did: activity.md
          - Audit log: audit.md
          - Export and archive the audit log: audit-siem.md
          - Webhooks: webhooks.md
  - Operations:
      - Deploy:
          - Production: production.md
          - Kubernetes: kubernetes.md
          - Sizing: sizing.md
      - Maintain:
          - Observability: observability.md
          - Upgrades and support: support.md
          - Organizations and plans: plans.md
      - Runbooks:
          - Back up and restore: runbooks/restore.md
          - Add or replace a node: runbooks/lost-node.md
          - Rotate keys: runbooks/rotation.md
          - Lost laptop or phone: runbooks/lost-device.md
          - Lost quorum: runbooks/lost-quorum.md
          - Out of space: runbooks/out-of-space.md
          - Damaged store: runbooks/damaged-store.md
          - Version alerts: runbooks/versions.md
      - Security model: security.md
  - Reference:
      - Rules and conditions: rules.md
      - Calls: calls.md
      - OAuth: oauth.md
      - Gateway: gateway.md
      - Gateway stdio servers: gateway-stdio.md
      - Gateway HTTP operations: gateway-operations.md
      - Configuration: configuration.md
      - Limits: limits.md
      - Guarantees: promises.md
      - Performance: performance.md
  - API:
      - Overview: api/index.md
      - Using the API:
          - REST API by example: http-api.md
          - Signed requests: agent-signatures.md
          - Error codes: errors.md
          - OCSF mapping: reference/ocsf.md
  - CLI:
      - Overview: cli/index.md
      - Using the CLI: command-line.md
  - Contributing:
      - Architecture: architecture.md
      - Exact revocation: guarantee.md
      - Design decisions: decisions.md
      - Add a command: adding-a-command.md
      - Add a field: adding-a-field.md
