# The company of `authrai dev --demo`, as requests to the API. script.rs describes the fields.

people: [dana, sam, alex, robin]

steps:
  # People
  - {keep: dana, by: demo, path: /v1/people, body: {name: Dana Example, email: dana@acme.example, roles: [admin]}}
  - {keep: sam, by: demo, path: /v1/people, body: {name: Sam Example, email: sam@acme.example, roles: [member]}}
  - {keep: alex, by: demo, path: /v1/people, body: {name: Alex Example, email: alex@acme.example, roles: [approver]}}
  - {keep: robin, by: demo, path: /v1/people, body: {name: Robin Example, email: robin@acme.example, roles: [auditor]}}

  # API keys
  - keep: terraform
    by: demo
    path: /v1/api-keys
    body: {name: Terraform, environment: live}
  - by: dana
    path: /v1/api-keys
    body: {name: Security export, environment: live, permissions: ["audit:read", "agents:read"]}
  - by: dana
    path: /v1/api-keys
    body: {name: Integration tests, environment: test, permissions: ["agents:read", "agents:write", "tokens:issue"]}

  # Webhooks. Nobody has the first address.
  - by: dana
    path: /v1/webhooks
    body:
      url: https://siem.acme.example/authrai
      description: Denials and changes of policies, for the security team
      events: [token.denied, policy.created, policy.updated, policy.deleted]
  - by: dana
    path: /v1/webhooks
    body:
      url: http://chat.acme.localhost:${receiver.port}/approvals
      description: Posts waiting approvals to the chat
      events: [approval.requested]

  # Services
  - by: terraform
    path: /v1/resources
    body:
      name: Wiki
      identifier: &wiki https://wiki.acme.example/mcp
      default_scope: [wiki.read]
      allowed_people: everyone
      person_claims: [name, email]
      scopes:
        - {name: wiki.read, description: Search and read pages}
        - {name: wiki.write, description: Create and edit pages}
        - {name: wiki.delete, description: Delete pages}
      tools:
        - {name: search, scope: wiki.read, title: Search the wiki,
          input_schema: {properties: {text: {type: string}, limit: {type: integer, default: 20}}, required: [text]}}
        - {name: read_page, scope: wiki.read, summary: "Read page {page}", audit_arguments: [page],
          input_schema: &page {properties: {page: {type: integer}}, required: [page]}}
        - {name: edit_page, scope: wiki.write, summary: "Edit page {page}", audit_arguments: [page],
          input_schema: {properties: {page: {type: integer}, text: {type: string}}, required: [page, text]}}
        - {name: move_page, scope: wiki.write, summary: "Move page {page} to {folder}", audit_arguments: [page, folder],
          input_schema: {properties: {page: {type: integer}, folder: {type: string}}, required: [page, folder]}}
        - {name: delete_page, scope: wiki.delete, summary: "Delete page {page}", audit_arguments: [page], input_schema: *page}
  - by: terraform
    path: /v1/resources
    body:
      name: Orders database
      identifier: &orders https://orders.acme.example
      scopes:
        - {name: db.read, description: Read orders and customers}
        - {name: db.write, description: Change orders}
        - {name: db.delete, description: Delete orders}
      tools:
        - {name: delete_order, scope: db.delete, summary: "Delete order {order}", audit_arguments: [order],
          input_schema: &order {properties: {order: {type: integer}}, required: [order]}}
  - by: terraform
    path: /v1/resources
    body:
      name: Payments
      identifier: &payments https://pay.acme.example
      allowed_people: everyone
      token_ttl: 3600
      scopes:
        - {name: payments.read, description: See payments and invoices}
        - {name: refunds.create, description: Refund a payment}
      tools:
        - {name: get_payment, scope: payments.read, audit_arguments: [order], input_schema: *order}
        - name: refund
          scope: refunds.create
          title: Refund a payment
          input_schema:
            properties: {order: {type: integer}, cents: {type: integer}, reason: {type: string}, notify: {type: boolean, default: true}}
            required: [order, cents]
          units: {cents: EUR/100}
          summary: Refund {cents} of order {order}
          audit_arguments: [order, cents]
  - by: terraform
    path: /v1/resources
    body:
      name: Web proxy
      identifier: &web https://proxy.acme.example
      scopes: [{name: web.read, description: Fetch public web pages}]
  - by: terraform
    path: /v1/resources
    body:
      name: Mail
      identifier: &mail https://mail.acme.example
      scopes:
        - {name: mail.read, description: Read the shared inboxes}
        - {name: mail.send, description: Send mail in the name of Acme}
  # An MCP server as the gateway registers it: nobody has written a summary for its tools.
  - by: terraform
    path: /v1/resources
    body:
      name: drive
      identifier: &files https://tools.acme.example/drive/mcp
      allowed_people: everyone
      scopes:
        - {name: drive.read, description: Read from drive}
        - {name: drive.write, description: Make changes in drive}
      tools:
        - {name: list_folder, scope: drive.read, audit_arguments: [path],
          input_schema: &path {properties: {path: {type: string}}, required: [path]}}
        - {name: get_file, scope: drive.read, audit_arguments: [path], input_schema: *path}
        - {name: put_file, scope: drive.write, audit_arguments: [path],
          input_schema: {properties: {path: {type: string}, content: {type: string}}, required: [path, content]}}
        - {name: rename_file, scope: drive.write,
          input_schema: {properties: {source: {type: string}, destination: {type: string}}, required: [source, destination]}}

  # Agents. Whoever creates one knows its secret and cannot approve its requests, so Terraform creates those that ask.
  - keep: planner
    by: dana
    path: /v1/agents
    body: {name: planner, owner: research, description: Splits research questions and hands them to helpers,
      framework: langchain, model_provider: anthropic, model_name: claude-opus-4-1,
      allowed_scope: [wiki.*, web.read, mail.send], metadata: {tier: "1", region: eu}}
  - keep: researcher
    by: dana
    path: /v1/agents
    body: {name: researcher, owner: research, description: Answers one question from the wiki and the web,
      framework: langchain, model_provider: anthropic, model_name: claude-sonnet-4-5, allowed_scope: [wiki.read, web.read]}
  - keep: crawler
    by: dana
    path: /v1/agents
    body: {name: crawler, owner: research, description: Fetches and summarizes public pages,
      framework: pydantic-ai, model_provider: google, model_name: gemini-2.5-flash, allowed_scope: [web.read]}
  - keep: writer
    by: dana
    path: /v1/agents
    body: {name: writer, owner: docs, description: Turns findings into pages of the wiki,
      framework: langgraph, model_provider: anthropic, model_name: claude-sonnet-4-5, allowed_scope: [wiki.read, wiki.write]}
  - keep: mailer
    by: dana
    path: /v1/agents
    body: {name: mailer, owner: sales, description: Follows up on open offers,
      framework: crewai, model_provider: openai, model_name: gpt-5-mini, allowed_scope: [mail.send, mail.read, db.read, db.write]}
  - keep: lead-scorer
    by: dana
    path: /v1/agents
    body: {name: lead-scorer, owner: sales, description: Ranks new leads by their orders and their website,
      framework: crewai, model_provider: mistral, model_name: mistral-large, allowed_scope: [db.read, web.read]}
  - keep: translator
    by: dana
    path: /v1/agents
    body: {name: translator, owner: docs, description: Keeps the German and French pages up to date,
      framework: pydantic-ai, model_provider: mistral, model_name: mistral-large, allowed_scope: [wiki.read, wiki.write]}
  - keep: price-watcher
    by: dana
    path: /v1/agents
    body: {name: price-watcher, owner: sales, description: Compares our prices with those of competitors,
      framework: autogen, model_provider: openai, model_name: gpt-5-mini, allowed_scope: [web.read]}
  - keep: support-bot
    by: terraform
    path: /v1/agents
    body: {name: support-bot, owner: support, description: Answers customers and prepares refunds,
      framework: openai-agents, model_provider: openai, model_name: gpt-5, metadata: {tier: "1"},
      allowed_scope: [db.read, wiki.read, payments.read, refunds.create], redirect_uris: ["https://support.acme.example/callback"]}
  - keep: ticket-triage
    by: terraform
    path: /v1/agents
    body: {name: ticket-triage, owner: support, description: Sorts the inbox by topic and urgency,
      framework: openai-agents, model_provider: openai, model_name: gpt-5-mini, allowed_scope: [mail.read]}
  - keep: wiki-gardener
    by: terraform
    path: /v1/agents
    body: {name: wiki-gardener, owner: docs, description: Finds outdated pages and proposes to delete them,
      framework: langgraph, model_provider: anthropic, model_name: claude-haiku-4-5, allowed_scope: [wiki.read, wiki.delete, drive.write]}
  - keep: invoice-matcher
    by: terraform
    path: /v1/agents
    body: {name: invoice-matcher, owner: finance, description: Matches incoming payments with open orders and refunds duplicates,
      framework: pydantic-ai, model_provider: anthropic, model_name: claude-haiku-4-5, allowed_scope: [payments.read, refunds.create, db.write]}
  - keep: fraud-checker
    by: terraform
    path: /v1/agents
    body: {name: fraud-checker, owner: finance, description: Flags unusual payments for a second look,
      framework: langgraph, model_provider: google, model_name: gemini-2.5-pro, allowed_scope: [payments.read]}
  - keep: data-janitor
    by: terraform
    path: /v1/agents
    body: {name: data-janitor, owner: platform, description: Removes duplicate and abandoned orders,
      framework: autogen, model_provider: meta, model_name: llama-4-maverick, allowed_scope: [db.read, db.delete]}
  - keep: legacy-importer
    by: terraform
    path: /v1/agents
    body: {name: legacy-importer, owner: platform, description: Copied the orders of the old shop,
      framework: langchain, model_provider: openai, model_name: gpt-4o, allowed_scope: [db.write]}
  - by: terraform
    path: /v1/agents
    body: {name: Claude, owner: hosts, description: The MCP host that people connect to the wiki, public_client: true,
      client_metadata_url: &claude "https://claude.ai/oauth/mcp-oauth-client-metadata",
      redirect_uris: ["https://claude.ai/api/mcp/auth_callback"]}

  # Policies
  - keep: sales
    by: terraform
    path: /v1/policies
    body:
      name: Sales writes nothing
      description: Agents of sales can read customer data, but not change it
      priority: 200
      rules: [{effect: deny, owners: [sales], scopes: [db.write]}]
  - by: terraform
    path: /v1/policies
    body:
      name: Short chains
      description: A token changes hands three times at most
      priority: 300
      rules: [{effect: deny, condition: request.delegation.depth > 3}]
  - by: dana
    path: /v1/policies
    body:
      name: Destructive actions
      description: A person looks before anything is deleted
      rules:
        - {effect: require_approval, scopes: [wiki.delete]}
        - {effect: require_approval, tools: [delete_order]}
  - by: dana
    path: /v1/policies
    body:
      name: File changes
      description: A person looks before a file is written or renamed
      rules: [{effect: require_approval, resources: [drive], tools: [put_file, rename_file]}]
  - by: dana
    path: /v1/policies
    body:
      name: Refunds
      description: A person approves refunds above 100 EUR, and no agent refunds more than 500 EUR a day
      rules:
        - {effect: require_approval, resources: [Payments], tools: [refund], condition: call.arguments.cents > 10000}
        - {effect: throttle, name: daily-refunds, resources: [Payments], tools: [refund],
          per: agent, cost: call.arguments.cents, limit: 50000, period: day, time_zone: "${office.time_zone}"}
  - by: dana
    path: /v1/policies
    body:
      name: Hosts at the wiki
      description: MCP hosts can search, read and edit, and nothing else
      rules:
        - {effect: deny, owners: [hosts], resources: [Wiki], tools: ["*"], except_tools: [search, read_page, edit_page],
          message: Ask the docs team to move or delete pages.}
  - by: terraform
    path: /v1/policies
    body:
      name: No hosts at Payments
      description: People reach Payments through our own agents only
      priority: 150
      rules: [{effect: deny, owners: [hosts], resources: [Payments]}]
  - by: terraform
    path: /v1/policies
    body:
      name: Fair use
      description: Stops an agent that is caught in a loop
      priority: 50
      rules: [{effect: throttle, limit: 600, window_seconds: 3600}]
  - by: dana
    method: PATCH
    path: /v1/policies/${sales.id}
    body: {rules: [{effect: deny, owners: [sales], scopes: [db.write, db.delete, wiki.write]}]}

  # Trust. Nobody has the private half of the key.
  - keep: kubernetes
    by: terraform
    path: /v1/trusted-issuers
    body:
      name: Kubernetes
      kind: workload
      issuer: https://k8s.acme.example
      jwks: &keys
        keys: [{kty: EC, crv: P-256, kid: acme-1, x: "mKfMRTHbODpJ6d7dmGQj6QD6SzdsQQuYie_Rdfd68pQ", "y": "v9ddbP2OW76xALb0SEkde0dXVuQlEkXS_YxZ-sZ9tvI"}]
  - by: dana
    path: /v1/agents/${planner.id}/identities
    body: {trusted_issuer_id: "${kubernetes.id}", claims: {sub: "system:serviceaccount:prod:planner"}}
  - by: dana
    path: /v1/identity-providers
    body:
      name: Acme Login
      issuer: https://login.acme.example
      jwks: *keys
      accept_id_jag: true
      default_role: member
  - {by: dana, path: /v1/domains, body: {domain: acme-agents.com}}

  # Sam connects two applications.
  - keep: claude-for-sam
    by: sam
    path: /oauth/authorize
    body: {client_id: *claude, redirect_uri: "https://claude.ai/api/mcp/auth_callback", resource: *wiki, scope: wiki.read wiki.write}
  - keep: support-for-sam
    by: sam
    path: /oauth/authorize
    body: {client_id: "${support-bot.id}", redirect_uri: "https://support.acme.example/callback", resource: *payments,
      scope: payments.read refunds.create, client_secret: "${support-bot.secret_key}"}

  # Alex answers two requests.
  - keep: asked
    by: wiki-gardener
    body: &outdated {resource: *wiki, scope: wiki.delete, ttl: 600, intent: The page about the old office is a duplicate.}
  - {by: alex, path: "/v1/approvals/${asked.approval_id}/approve"}
  - {by: wiki-gardener, body: *outdated}
  - &cleaning {keep: janitor, by: data-janitor, body: {resource: *orders, scope: db.delete, ttl: 3600}}
  - keep: asked
    by: janitor
    path: /v1/calls
    body: {target_service: *orders, tool: delete_order, arguments: {order: 3}}
  - {by: alex, path: "/v1/approvals/${asked.approval_id}/deny", body: {reason: We must keep orders for ten years.}}

  # Claude works in the wiki for Sam, but may not move a page.
  - {by: claude-for-sam, path: /v1/calls, body: {target_service: *wiki, tool: read_page, arguments: {page: 12}}}
  - {by: claude-for-sam, path: /v1/calls, body: {target_service: *wiki, tool: move_page, arguments: {page: 12, folder: Archive}}}

  # A small refund passes, and Alex approves a large one.
  - {by: support-for-sam, path: /v1/calls, body: {target_service: *payments, tool: refund, arguments: {order: 8, cents: 4900}}}
  - keep: asked
    by: support-for-sam
    path: /v1/calls
    body: &large {target_service: *payments, tool: refund, arguments: {order: 21, cents: 12900}}
  - {by: alex, path: "/v1/approvals/${asked.approval_id}/approve"}
  - {by: support-for-sam, path: /v1/calls, body: *large}

  # An agent refunds the same order in a loop, each time too little to need approval. The budget stops the sixth call.
  - {keep: matcher, by: invoice-matcher, body: &refunding {resource: *payments, scope: refunds.create, ttl: 300}}
  - &again {by: matcher, path: /v1/calls, body: {target_service: *payments, tool: refund, arguments: {order: 34, cents: 9900}}}
  - *again
  - *again
  - *again
  - *again
  - *again

  # Dana stops two agents that have worked.
  - {by: price-watcher, body: {resource: *web, scope: web.read}}
  - {by: dana, method: PATCH, path: "/v1/agents/${price-watcher.id}", body: {status: paused}}
  - {by: legacy-importer, body: {resource: *orders, scope: db.write, intent: Import the last orders of the old shop}}
  - {by: dana, method: DELETE, path: "/v1/agents/${legacy-importer.id}"}
  - {by: dana, method: DELETE, path: /v1/session}
  - {by: sam, method: DELETE, path: /v1/session}
  - {by: alex, method: DELETE, path: /v1/session}

duties:
  # The delegation tree. A token names one agent in `may_act`, so the planner derives a narrower one for the writer.
  - every_s: 840
    calls:
      - keep: plan
        by: planner
        body: {scope: wiki.read wiki.write web.read, ttl: 900, may_act: "${researcher.id}", intent: "Research question ${n}"}
      - keep: research
        by: researcher
        body: {grant_type: &exchange "urn:ietf:params:oauth:grant-type:token-exchange",
          subject_token_type: &type "urn:ietf:params:oauth:token-type:access_token",
          subject_token: "${plan.access_token}", scope: wiki.read web.read, ttl: 880, may_act: "${crawler.id}"}
      - by: crawler
        body: {grant_type: *exchange, subject_token_type: *type, subject_token: "${research.access_token}",
          resource: *web, scope: web.read, ttl: 860}
      - keep: draft
        by: planner
        body: {grant_type: *exchange, subject_token_type: *type, subject_token: "${plan.access_token}",
          resource: *wiki, scope: wiki.write, ttl: 880, may_act: "${writer.id}"}
      - by: writer
        body: {grant_type: *exchange, subject_token_type: *type, subject_token: "${draft.access_token}",
          resource: *wiki, scope: wiki.write, ttl: 860}
  # Claude works for Sam.
  - every_s: 840
    calls:
      - keep: claude-for-sam
        body: {grant_type: refresh_token, client_id: *claude, refresh_token: "${claude-for-sam.refresh_token}"}
  # So does support-bot. Its pending call survives the refresh.
  - every_s: 3000
    calls:
      - {keep: support-for-sam, by: support-bot, body: {grant_type: refresh_token, refresh_token: "${support-for-sam.refresh_token}"}}
  # The five approvals
  - every_s: 60
    calls:
      - by: wiki-gardener
        body: {resource: *wiki, scope: wiki.delete, ttl: 300, intent: "Page ${n} describes a product that we no longer sell."}
  - every_s: 60
    calls:
      - *cleaning
      - {by: janitor, path: /v1/calls, body: {target_service: *orders, tool: delete_order, arguments: {order: "${n}"}}}
  - every_s: 60
    calls:
      - by: support-for-sam
        path: /v1/calls
        body: {target_service: *payments, tool: refund, arguments: {order: "${n}", cents: 14900, reason: The parcel arrived damaged.}}
  - every_s: 60
    calls:
      - &gardening {keep: gardener-at-files, by: wiki-gardener, body: {resource: *files, scope: drive.write, ttl: 3600}}
      - by: gardener-at-files
        path: /v1/calls
        body: {target_service: *files, tool: put_file, arguments: {path: "archive/page-${n}.md",
          content: "# Page ${n}\n\nThis page describes a product that we no longer sell.\nIt is kept here for our records."}}
  - every_s: 60
    calls:
      - *gardening
      - by: gardener-at-files
        path: /v1/calls
        body: {target_service: *files, tool: rename_file, arguments: {source: "drafts/${n}.md", destination: "archive/${n}.md"}}

routines:
  - {weight: 9, calls: [{by: crawler, body: {resource: *web, scope: web.read, ttl: 240, intent: "Fetch source ${n}"}}]}
  - {weight: 5, calls: [{by: researcher, body: {resource: *wiki, scope: wiki.read, ttl: 600, intent: "Look up question ${n}"}}]}
  - {weight: 2, calls: [{by: researcher, body: {resource: *web, scope: web.read, ttl: 300}}]}
  - {weight: 4, calls: [{by: support-bot, body: {resource: *orders, scope: db.read, ttl: 300, intent: "Answer ticket ${n}"}}]}
  - {weight: 1, calls: [{by: support-bot, body: {resource: *wiki, scope: wiki.read, ttl: 300}}]}
  - {weight: 2, calls: [{by: writer, body: {resource: *wiki, scope: wiki.read wiki.write, ttl: 300, intent: "Edit page ${n}"}}]}
  - {weight: 2, calls: [{by: mailer, body: {resource: *mail, scope: mail.send, ttl: 120, intent: "Follow up on offer ${n}"}}]}
  - {weight: 1, calls: [{by: mailer, body: {resource: *orders, scope: db.read, ttl: 300}}]}
  - {weight: 3, calls: [{by: mailer, body: {resource: *orders, scope: db.write, intent: "Mark offer ${n} as sent"}}]}
  - {weight: 2, calls: [{by: ticket-triage, body: {resource: *mail, scope: mail.read, ttl: 900}}]}
  - {weight: 1, calls: [{by: lead-scorer, body: {resource: *orders, scope: db.read, ttl: 600}}]}
  - {weight: 1, calls: [{by: translator, body: {resource: *wiki, scope: wiki.read wiki.write, ttl: 900}}]}
  - {weight: 1, calls: [{by: wiki-gardener, body: {resource: *wiki, scope: wiki.read, ttl: 1800}}]}
  - {weight: 1, calls: [{by: invoice-matcher, body: {resource: *payments, scope: payments.read, ttl: 600}}]}
  - {weight: 1, calls: [{by: fraud-checker, body: {resource: *payments, scope: payments.read, ttl: 3600}}]}
  - {weight: 1, calls: [{by: data-janitor, body: {resource: *orders, scope: db.read, ttl: 600}}]}
  - weight: 3
    calls:
      - {by: claude-for-sam, path: /v1/calls, body: {target_service: *wiki, tool: search, arguments: {text: "Question ${n}"}}}
      - {by: claude-for-sam, path: /v1/calls, body: {target_service: *wiki, tool: read_page, arguments: {page: "${n}"}}}
  - {weight: 2, calls: [{by: support-for-sam, path: /v1/calls, body: {target_service: *payments, tool: get_payment, arguments: {order: "${n}"}}}]}
  - weight: 1
    calls:
      - {keep: matcher, by: invoice-matcher, body: *refunding}
      - {by: matcher, path: /v1/calls, body: {target_service: *payments, tool: refund, arguments: {order: "${n}", cents: 2900}}}
  # The planner gives its token back once its helper is done.
  - weight: 2
    calls:
      - {keep: task, by: planner, body: {scope: wiki.read web.read, ttl: 120, may_act: "${researcher.id}"}}
      - by: researcher
        body: {grant_type: *exchange, subject_token_type: *type, subject_token: "${task.access_token}",
          resource: *wiki, scope: wiki.read, ttl: 60}
      - {by: planner, path: /oauth/revoke, body: {token: "${task.access_token}"}}
