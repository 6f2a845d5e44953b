//! The kinds of errors in answers of the API.

/// A kind of error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Code {
    /// The HTTP status.
    pub status: u16,
    /// The name for programs, which never changes.
    pub name: &'static str,
    /// A summary for people, the same for every occurrence.
    pub title: &'static str,
}

macro_rules! codes {
    ($( $status:literal $constant:ident = $name:literal, $title:literal, $remedy:literal; )+) => {
        impl Code {
            $(
                #[doc = $title]
                pub const $constant: Code =
                    Code { status: $status, name: $name, title: $title };
            )+

            /// Every kind of error.
            pub const ALL: &'static [Code] = &[$( Code::$constant ),+];

            /// What a client or an operator can do about each kind of error, in the same order. The
            /// `detail` of an answer says more about its own case.
            pub const REMEDIES: &'static [&'static str] = &[$( $remedy ),+];
        }
    };
}

codes! {
    400 INVALID_JSON = "invalid_json", "The body is not valid JSON",
        "Send one JSON object. `jq . body.json` finds the mistake.";
    400 INVALID_QUERY = "invalid_query", "The query string cannot be read",
        "Encode each parameter: `%20` for a space, `%2B` for `+`. curl does so with `-G \
         --data-urlencode`.";
    400 INVALID_HEADER = "invalid_header", "A header is not valid",
        "Correct the header that `errors` names.";
    400 WRONG_CONTENT_TYPE = "wrong_content_type", "The body is not declared as JSON",
        "Send `Content-Type: application/json`.";
    400 BODY_INCOMPLETE = "body_incomplete", "The body is incomplete",
        "The connection ended before the body. Send the request again, with the right \
         `Content-Length`.";
    400 ORGANIZATION_AMBIGUOUS = "organization_ambiguous", "The browser has several sessions",
        "Name the organisation in the header `AuthRAI-Organization`, or sign out.";
    400 GRANT_NOT_VALID = "grant_not_valid", "The code or the refresh token is not valid",
        "Connect the client again: the person signs in and consents.";
    400 BAD_REQUEST = "bad_request", "The request cannot be read",
        "The request is not valid HTTP. Check the client or the proxy in front of the node.";
    401 MISSING_API_KEY = "missing_api_key", "The API key is missing",
        "Send `Authorization: Bearer` and an API key. The dashboard's page API Keys creates one.";
    401 MISSING_TOKEN = "missing_token", "The service needs a token",
        "Send `Authorization: Bearer` and a token. `authrai token issue` issues one.";
    401 INVALID_TOKEN = "invalid_token", "The token is not valid for this service",
        "`detail` contains the reason. Request a new token for this service.";
    401 INVALID_API_KEY = "invalid_api_key", "The key is not valid",
        "The key is unknown, expired, disabled or deleted. Use another key. An agent that gets its own tokens \
         needs its id and its secret key (`sk_…`).";
    401 INVALID_SESSION = "invalid_session", "The session is not valid",
        "Sign in again at `/sign-in`.";
    401 SIGNATURE_REQUIRED = "signature_required", "The agent must sign this request",
        "Sign the request with the agent's key, as docs/agent-signatures.md describes, or let an \
         administrator set `require_signature` of the agent to false.";
    401 INVALID_SIGNATURE = "invalid_signature", "The request's signature is not valid",
        "Check the signed components, the clock and the key of the agent. \
         docs/agent-signatures.md contains an example to compare with.";
    401 NONCE_USED = "nonce_used", "The request's nonce was used before",
        "Create a new nonce for each request. Do not repeat a signed request.";
    401 ASSERTION_REFUSED = "assertion_refused", "The token of the trusted issuer proves nothing",
        "`detail` contains the reason. `authrai issuer check` checks a token without a request.";
    402 PLAN_LIMIT_REACHED = "plan_limit_reached", "A limit of the plan is reached",
        "Delete what you no longer need, or change to the plan in `upgrade_to`.";
    403 WRONG_KIND_OF_KEY = "wrong_kind_of_key", "The route does not accept this kind of key",
        "Use an operator key (`rai_op_…`) for the cluster and its organisations, and an API key \
         (`rai_pk_…`) for all other routes.";
    403 MISSING_PERMISSION = "missing_permission", "The caller lacks a permission",
        "Use a key with the permission that `detail` names, or ask for a role that gives it.";
    403 INSUFFICIENT_SCOPE = "insufficient_scope", "The token lacks a scope",
        "Request a token with the scopes in `WWW-Authenticate`.";
    403 FORBIDDEN = "forbidden", "Not permitted",
        "`detail` states the rule. Use a key that it permits.";
    403 POLICY_DENIED = "policy_denied", "The policies deny the token",
        "`policy_id` names the policy. Request another scope or service, or change the policy: \
         the simulator of the dashboard shows the effect. If the rule requires an approval, request one scope, \
         one service and one action, or give one of the policies a higher priority.";
    403 PLAN_NOT_SELF_SERVICE = "plan_not_self_service", "Only an operator can assign this plan",
        "Ask an operator of the cluster to assign the plan.";
    403 API_KEY_SUSPENDED = "api_key_suspended", "The key is suspended after a restore",
        "The cluster was restored from a backup. An operator lifts the suspension: \
         docs/runbooks/restore.md.";
    403 ORGANIZATION_SUSPENDED = "organization_suspended", "The organisation is suspended",
        "Ask an operator of the cluster.";
    403 CROSS_SITE_REQUEST = "cross_site_request", "Another site can have sent the request",
        "Send the header `AuthRAI-Session: 1` with a session cookie, or an API key instead. On a \
         page, reload it and use its button.";
    403 PERSON_SUSPENDED = "person_suspended", "This account is suspended",
        "Ask an administrator of the organisation.";
    403 PERSON_HAS_NO_ROLE = "person_has_no_role", "This account has no role",
        "Ask an administrator of the organisation for a role, or for a group that gives one.";
    403 SIGN_IN_LINK_NOT_VALID = "sign_in_link_not_valid", "This sign-in link does not work",
        "Ask an administrator for a new one: `authrai person sign-in-link ID`.";
    403 FORM_EXPIRED = "form_expired", "The page was open for too long",
        "Go back, reload the page, and decide again.";
    404 NOT_FOUND = "not_found", "Not found",
        "Check the id. A key sees only its own organisation, and a test key only the test \
         environment.";
    404 NO_SUCH_ROUTE = "no_such_route", "No such route",
        "Check the path. `/docs` of the node lists every route.";
    405 METHOD_NOT_ALLOWED = "method_not_allowed", "Method not allowed",
        "Use one of the methods in the `Allow` header.";
    408 REQUEST_TOO_SLOW = "request_too_slow", "The request arrived too slowly",
        "Send the body faster, or in smaller requests. Nothing was done.";
    409 POLICY_CHANGED = "policy_changed", "The policy has changed since it was read",
        "Read the policies again, check your changes against them, and send them with the new revisions.";
    409 APPROVAL_STALE = "approval_stale", "The approval is outdated",
        "The agent or the policies have changed since the request. Request the token again.";
    409 APPROVAL_PENDING = "approval_pending", "The approval is still pending",
        "Send the same request again until a person has answered.";
    409 APPROVAL_APPROVED = "approval_approved", "The request is approved already",
        "Nothing to do: the requester gets the token when it sends its request again.";
    409 APPROVAL_DENIED = "approval_denied", "The approval was denied",
        "A person refused the request. Ask that person, or request another scope.";
    409 APPROVAL_EXPIRED = "approval_expired", "The approval has expired",
        "Nobody answered in time. Request the token again.";
    409 APPROVAL_CONSUMED = "approval_consumed", "The approved token was issued already",
        "An approval yields one token. Request another one.";
    409 AGENT_PAUSED = "agent_paused", "The agent is paused",
        "Set the agent's `status` to `active`: `authrai agent update ID --status active`.";
    409 AGENT_REVOKED = "agent_revoked", "The agent is revoked",
        "A revoked agent stays revoked. Register a new one.";
    409 AGENT_KEY_REPLACED = "agent_key_replaced", "The agent's key was replaced",
        "Sign with the agent's new key.";
    409 PROVIDER_CHANGED = "provider_changed", "The identity provider was changed",
        "Sign in again. If that fails, ask an administrator to enable the provider.";
    409 WEBHOOK_DISABLED = "webhook_disabled", "The webhook is disabled",
        "Repair the receiver, and set `status` of the webhook to `enabled`.";
    409 LAST_ONE = "last_one", "The last one cannot be deleted",
        "Create another one first.";
    409 DOMAIN_EXISTS = "domain_exists", "The organisation has this domain already",
        "Use the existing entry, which the list of domains shows.";
    409 DOMAIN_TAKEN = "domain_taken", "Another organisation has verified this domain",
        "Remove the domain from the other organisation, or ask the operator.";
    409 ALREADY_EXISTS = "already_exists", "Such a resource exists already",
        "Change the existing resource, or delete it first.";
    409 CONFLICT = "conflict", "The request conflicts with the current state",
        "Read the resource again, and repeat the request if it still makes sense.";
    409 CONFIRMATION_REQUIRED = "confirmation_required", "The change can delete audit events",
        "Nothing was changed. If you accept the effect that `detail` describes, repeat the request \
         with `confirm` set to true.";
    409 PLAN_TOO_SMALL = "plan_too_small", "The current usage exceeds the plan",
        "Reduce the usage that `detail` names, or choose a larger plan.";
    409 IDEMPOTENCY_UNRECOVERABLE = "idempotency_unrecoverable", "The secret cannot be returned again",
        "The first request succeeded. Rotate the key or secret that it created, or send the \
         request with another `Idempotency-Key`.";
    409 ORGANIZATION_DELETED = "organization_deleted", "The organisation was deleted",
        "A deleted organisation stays deleted. Create a new one.";
    409 AGENT_SUSPENDED = "agent_suspended", "The agent is suspended after a restore",
        "The cluster was restored from a backup. An operator lifts the suspension: \
         docs/runbooks/restore.md.";
    410 AUDIT_PRUNED = "audit_pruned", "The events are no longer on the nodes",
        "The retention has removed the events before `first_seq`. Continue there, and read earlier \
         events from the archive that `detail` names: docs/audit-retention.md.";
    413 BODY_TOO_LARGE = "body_too_large", "The body is too large",
        "Send less. docs/limits.md lists the limits.";
    415 UNSUPPORTED_ENCODING = "unsupported_encoding", "The body has a Content-Encoding",
        "Send the body without compression.";
    422 VALIDATION_FAILED = "validation_failed", "The request is not valid",
        "`errors` names each wrong field and the allowed values.";
    422 IDENTITY_TOO_WIDE = "identity_too_wide", "The identity or the provider could match the workloads or people of others",
        "Add a claim that names the owner, as `detail` describes.";
    422 INVALID_AUTHORIZATION_DETAILS = "invalid_authorization_details", "The service does not accept this type of details",
        "Use one of the `detail_types` of the resource, or add the type there.";
    422 SUBJECT_TOKEN_REFUSED = "subject_token_refused", "The agent cannot exchange this token",
        "Get a token that is valid, and that names this agent in `may_act` or is for its service.";
    422 INDEX_UNKNOWN = "index_unknown", "The log index does not exist",
        "Send the `AuthRAI-Log-Index` of an answer of this cluster as `AuthRAI-Min-Index`.";
    422 NOT_STORABLE = "not_storable", "The request cannot be stored",
        "Remove unusual values from the request. The node's log contains the reason.";
    422 IDEMPOTENCY_KEY_REUSED = "idempotency_key_reused", "The Idempotency-Key was used for another request",
        "Use a new `Idempotency-Key` for each new request, and the same one only to repeat a \
         request.";
    429 POLICY_THROTTLED = "policy_throttled", "The limit of a throttle is reached",
        "Wait as long as `Retry-After` says, or raise the limit in the policy.";
    429 LIMIT_REACHED = "limit_reached", "A limit is reached",
        "Wait until some of your requests are answered, or as long as `Retry-After` says.";
    429 RATE_LIMITED = "rate_limited", "Too many requests",
        "Wait as long as `Retry-After` says. The headers `RateLimit-*` show the limit.";
    429 EVENT_QUOTA_REACHED = "event_quota_reached", "The plan's daily limit of audit events is reached",
        "Wait until the next day (UTC), or change to a larger plan.";
    500 INTERNAL_ERROR = "internal_error", "Internal error",
        "Report this error with the `request_id`. Read the resource before you repeat a write.";
    500 AUDIT_DAMAGED = "audit_damaged", "The audit log is damaged",
        "Verify an export from another node, and replace this one: docs/runbooks/damaged-store.md.";
    502 WEBHOOK_TEST_FAILED = "webhook_test_failed", "The webhook's target rejected the test",
        "`target` contains the answer of the receiver. Repair the receiver, and test again.";
    502 DNS_FAILED = "dns_failed", "The DNS query failed",
        "The DNS server gave no usable answer. Try again, or check `dns.servers`.";
    503 VERIFICATION_UNAVAILABLE = "verification_unavailable", "This node cannot verify tokens and keys now",
        "Use another node, or try again as soon as `Retry-After` says. Until then, treat the \
         token as not valid. `reason` names the cause.";
    503 ISSUER_UNREACHABLE = "issuer_unreachable", "The keys of a trusted issuer are missing",
        "Try again shortly. `authrai issuer check` says why this node cannot fetch them.";
    503 INDEX_NOT_REACHED = "index_not_reached", "This node has not caught up in time",
        "Try again, or send the request to the node that answered the write.";
    503 OVERLOADED = "overloaded", "This node is overloaded",
        "Try again as soon as `Retry-After` says, or use another node.";
    503 NO_QUORUM = "no_quorum", "The cluster cannot accept writes now",
        "Try again, or use another node. An operator starts or repairs the missing nodes: \
         docs/runbooks/lost-quorum.md.";
    503 OUTCOME_UNKNOWN = "outcome_unknown", "The outcome of the write is unknown",
        "Read the resource before you repeat the write, or repeat it with the same \
         `Idempotency-Key`.";
    503 SHUTTING_DOWN = "shutting_down", "This node is stopping",
        "Use another node, or try again as soon as `Retry-After` says.";
    503 NOT_READY = "not_ready", "This node is not ready",
        "Use another node. `failed_checks` names each cause with its remedy.";
    503 TIMED_OUT = "timed_out", "The request timed out",
        "Read the resource before you repeat a write: it can still take effect.";
}
