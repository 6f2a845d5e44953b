# The documentation site. build.py adds the URLs and the generated reference, then runs Zensical in target/docs.
site_name: AuthRAI
site_description: A self-hosted identity and token service for AI agents
copyright: AuthRAI is licensed under Apache-2.0.
docs_dir: pages
extra_css: [fonts/inter/index.css, fonts/jetbrains-mono/index.css, assets/site.css]

# Pagefind replaces it. See theme/main.html.
plugins:
  - search: { enabled: false }

extra:
  # Search terms that should lead to a page: synonyms, and topics that many reference pages also mention.
  keywords:
    api/: REST API, OpenAPI, Swagger
    api/agents/revoke-agent/: delete agent
    approve-one-action/: approvals, human in the loop
    audit/: audit log
    budgets/: budget, spending
    cluster/: cluster, high availability, HA
    comparison/: alternatives, versus, vs
    configuration-as-code/: GitOps, configuration as code
    containers/: Docker, Compose
    gateway-mcp/: MCP
    getting-started/: getting started, tutorial
    http-api/: REST API, HTTP API, curl
    incidents/: leaked, compromised
    kubernetes/: Helm, k8s
    limits/: rate limits, quotas
    observability/: Prometheus, metrics, monitoring, OpenTelemetry
    offboarding/: SCIM, deprovisioning
    policies/: policy
    production/: TLS, HTTPS, deploy
    runbooks/restore/: backup, disaster recovery
    sdks/: Python, TypeScript, JavaScript, Rust
    single-sign-on/: SSO, OIDC, Okta, Entra, roles, RBAC
    webhooks/: webhook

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
      - Quickstart: getting-started.md
      - Concepts: concepts.md
      - Explore the demo: demo.md
      - Dashboard: dashboard.md
      - From a laptop to a team: team.md
      - Compare alternatives: comparison.md
  - Guides:
      - Protect MCP servers and APIs:
          - Protect an MCP server you didn't write: gateway-mcp.md
          - Bring your MCP servers: gateway-servers.md
          - Keep API keys away from agents: gateway-http.md
          - Let people use their own accounts: gateway-accounts.md
          - Protect your own MCP server: mcp.md
          - Connect Claude, Cursor or VS Code: connect-mcp-hosts.md
          - Run a host unattended: agent-hosts.md
      - Build agents:
          - SDKs: sdks.md
          - Guard a tool: tools.md
          - Delegate to a sub-agent: delegation.md
          - Use workload identity: workloads.md
      - Verify tokens:
          - In your service: verifying.md
          - At a proxy: proxies.md
          - In Vault: vault.md
      - Control access:
          - Write policies: policies.md
          - Approve a call: approve-one-action.md
          - Get approvals in Slack or Teams: slack.md
          - Give an agent a budget: budgets.md
          - Limit the damage of prompt injection: prompt-injection.md
          - Test your policies: test-policies.md
          - Test on past requests: replay.md
      - Manage your organization:
          - Set up single sign-on: single-sign-on.md
          - Keep your configuration in git: configuration-as-code.md
          - Manage many agents: fleet.md
          - Offboard a person: offboarding.md
          - Respond to a leaked key: incidents.md
          - Verify a domain: domains.md
      - Audit and monitor:
          - See what agents did: activity.md
          - Denied requests: denials.md
          - Audit log: audit.md
          - Read events: audit-events.md
          - Monitor the log: audit-monitor.md
          - Export to a SIEM: audit-siem.md
          - Webhooks: webhooks.md
  - Operations:
      - Deploy:
          - Production: production.md
          - Containers: containers.md
          - Kubernetes: kubernetes.md
          - Clustering: cluster.md
          - Sizing: sizing.md
      - Maintain:
          - Observability: observability.md
          - Upgrading: upgrading.md
          - Organizations: tenants.md
          - Plans: plans.md
          - Audit retention: audit-retention.md
      - Runbooks:
          - Add a node: runbooks/add-node.md
          - Lost node: runbooks/lost-node.md
          - Lost quorum: runbooks/lost-quorum.md
          - Start over: runbooks/start-over.md
          - Full cluster: runbooks/full-cluster.md
          - Full disk: runbooks/full-disk.md
          - Damaged store: runbooks/damaged-store.md
          - Stuck node: recovery.md
          - Failing archive: runbooks/failing-archive.md
          - Leaked key: runbooks/leaked-key.md
          - Restore a backup: runbooks/restore.md
          - Rotate keys: runbooks/rotation.md
          - Rotate the key file: runbooks/key-file.md
      - Security model: security.md
  - Reference:
      - Rules and conditions: rules.md
      - Calls: calls.md
      - OAuth: oauth.md
      - Gateway:
          - Overview: gateway.md
          - MCP tools: gateway-tools.md
          - HTTP operations: gateway-operations.md
      - Configuration: configuration.md
      - Limits: limits.md
      - Guarantees: promises.md
      - Performance: performance.md
      - Support policy: support.md
  - API:
      - Overview: api/index.md
      - Using the API:
          - Walkthrough: http-api.md
          - Retries and idempotency: idempotency.md
          - Signed requests: agent-signatures.md
          - Statistics: stats.md
          - Error codes: errors.md
  - CLI:
      - Overview: cli/index.md
      - Using the CLI: command-line.md
  - Contributing:
      - Architecture: architecture.md
      - Exact revocation: guarantee.md
      - Add a command: adding-a-command.md
      - Add a field: adding-a-field.md
      - Glossary: glossary.md
      - Design decisions:
          - Overview: decisions/README.md
          - Leases: decisions/leases.md
          - The cluster has its own runtime: decisions/cluster-runtime.md
          - Batches: decisions/batches.md
          - Journal: decisions/journal.md
          - sled: decisions/sled.md
          - openraft: decisions/openraft-alpha.md
          - Issued-only tokens: decisions/issued-only-tokens.md
          - JOSE parsing: decisions/jose-reader.md
