# What an operator declares for each client in stock_clients.py. The tests add the scopes.
# `base` is the path of the upstream's URL, and `flags` go to `authrai gateway add`.
stripe:
  operations:
    refund:
      route: POST /v1/refunds
      content_type: &form application/x-www-form-urlencoded
      body:
        properties:
          charge: &string {type: string}
          amount: &integer {type: integer}
          reverse_transfer: &boolean {type: boolean}
          metadata: {type: object, additionalProperties: *string}
    checkout:
      route: POST /v1/checkout/sessions
      content_type: *form
      array_style: indexed
      body:
        properties:
          success_url: *string
          mode: *string
          expand: &strings {type: array, items: *string}
          line_items:
            type: array
            items:
              type: object
              properties:
                quantity: *integer
                price_data: {type: object, properties: {unit_amount: *integer, currency: *string, product: *string}}
    list_charges:
      route: GET /v1/charges
      array_style: indexed
      query:
        properties:
          limit: *integer
          created: {type: object, properties: {gte: *integer, lt: *integer}}
          expand: *strings
          starting_after: *string
    capture:
      route: POST /v1/payment_intents/{intent}/capture
      content_type: *form
      forward_headers: [Stripe-Account]
      body: {properties: {amount_to_capture: *integer}}

openai:
  base: /v1
  operations:
    chat: {route: POST /chat/completions, body: any, max_body_bytes: 2097152}
    list_vector_stores: {route: GET /vector_stores, query: [order, limit, after]}

anthropic:
  operations:
    message: {route: POST /v1/messages, body: any, max_body_bytes: 2097152}
    list_models: {route: GET /v1/models, query: [limit, after_id]}

octokit: &github
  flags: [--secret-scheme, token]
  operations:
    create_issue: {route: "POST /repos/{owner}/{repo}/issues", body: any}
    list_issues: {route: "GET /repos/{owner}/{repo}/issues", query: [state, labels, page]}
    add_labels: {route: "POST /repos/{owner}/{repo}/issues/{number}/labels", body: any}
    read_file: {route: "GET /repos/{owner}/{repo}/contents/{*path}", query: [ref]}
    get_user: {route: "GET /users/{login}"}
    render: {route: POST /markdown/raw, content_type: text/plain, body: any}

pygithub: *github

gitlab:
  flags: [--secret-header, Private-Token]
  operations:
    create_issue: {route: "POST /api/v4/projects/{project}/issues", encoded_slashes: [project], body: any}
    list_issues:
      route: GET /api/v4/projects/{project}/issues
      encoded_slashes: [project]
      array_style: brackets
      query: {properties: {state: *string, iids: {type: array, items: *integer}, page: *integer}}
    read_file:
      route: GET /api/v4/projects/{project}/repository/files/{file}/raw
      encoded_slashes: [project, file]
      query: [ref]
    delete_branch:
      route: DELETE /api/v4/projects/{project}/repository/branches/{branch}
      encoded_slashes: [project, branch]

slack:
  base: /api
  operations:
    post_message: {route: POST /chat.postMessage, body: any}
    list_channels:
      route: POST /conversations.list
      content_type: *form
      # The client writes booleans as 0 and 1.
      body: {properties: {types: *string, limit: *integer, exclude_archived: *integer, cursor: *string}}
    react:
      route: POST /reactions.add
      content_type: *form
      body: {properties: {channel: *string, name: *string, timestamp: *string}}
    identify: {route: POST /auth.test}

twilio:
  flags: [--secret-scheme, Basic]
  user: AC0123456789abcdef
  operations:
    send_message:
      route: POST /2010-04-01/Accounts/{account}/Messages.json
      content_type: *form
      body:
        properties:
          {To: *string, From: *string, Body: *string, MediaUrl: *strings, MaxPrice: {type: number}, SendAsMms: *boolean}
    list_messages:
      route: GET /2010-04-01/Accounts/{account}/Messages.json
      query: [To, DateSent>, PageSize, Page, PageToken]
    redact_message:
      route: POST /2010-04-01/Accounts/{account}/Messages/{message}.json
      content_type: *form
      body: {properties: {Body: *string}}
    delete_message: {route: "DELETE /2010-04-01/Accounts/{account}/Messages/{message}.json"}

jira:
  flags: [--secret-scheme, Basic]
  user: bot@acme.example
  operations:
    create_issue: {route: POST /rest/api/2/issue, body: any}
    list_fields: {route: GET /rest/api/2/field}
    search:
      route: GET /rest/api/2/search
      query:
        properties: {jql: *string, startAt: *integer, maxResults: *integer, validateQuery: *string, fields: *strings}
    find_user: {route: GET /rest/api/2/user/search, query: [username, includeActive, includeInactive, maxResults]}
    add_watcher: {route: "POST /rest/api/2/issue/{issue}/watchers", body: *string}
    transition: {route: "POST /rest/api/2/issue/{issue}/transitions", body: any}

elasticsearch:
  flags: [--secret-scheme, ApiKey]
  operations:
    index:
      route: PUT /{index}/_doc/{id}
      content_type: &elastic application/vnd.elasticsearch+json; compatible-with=9
      query: [refresh]
      body: any
    search: {route: "POST /{index}/_search", content_type: *elastic, body: any}
    bulk: {route: PUT /_bulk, content_type: application/vnd.elasticsearch+x-ndjson; compatible-with=9, body: any}
    exists: {route: "HEAD /{index}/_doc/{id}"}

kubernetes:
  operations:
    patch_config_map:
      route: PATCH /api/v1/namespaces/{namespace}/configmaps/{name}
      content_type: [application/strategic-merge-patch+json, application/json-patch+json]
      query: [fieldManager]
      body: any
    list_pods: {route: "GET /api/v1/namespaces/{namespace}/pods", query: [labelSelector, timeoutSeconds, watch]}
    delete_pod: {route: "DELETE /api/v1/namespaces/{namespace}/pods/{name}", body: any}
