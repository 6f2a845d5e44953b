//! The table of every kind of credential and trust anchor, with what a restore does to it.
//!
//! The command line prints the table, and tests compare the runbook and the behaviour with it. A new
//! part of the state does not compile until `restart_from_backup` decides on it.

/// Declares [`CredentialKind`]. A row has the variant, its name for people and the effect of a restore.
macro_rules! credentials {
    ($( $variant:ident = $name:literal: $effect:literal; )+) => {
        /// A kind of thing that gives a right, and that can have ended after a backup was made.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum CredentialKind {
            $( #[doc = concat!($name, ": ", $effect, ".")] $variant, )+
        }

        impl CredentialKind {
            /// Every kind, with its name for people and the effect of a restore on it.
            pub const TABLE: &[(Self, &str, &str)] = &[$( (Self::$variant, $name, $effect) ),+];
        }
    };
}

credentials! {
    SigningKey = "signing keys": "revoked for good; each node creates a new one";
    Token = "tokens": "invalid for good, also those for people and derived ones";
    OperatorKey = "operator keys": "deleted; the restore prints the only new one";
    ApiKey = "API keys": "suspended, with their earlier secrets and the keys that they created";
    Session = "dashboard sessions": "refused while their key is suspended or deleted";
    Agent = "agents": "suspended, with their secrets, public keys and `jwks`";
    TrustedIssuer = "trusted issuers": "suspended: their tokens identify no agent";
    IdentityProvider = "identity providers": "suspended: nobody signs in, and SCIM can only read, deactivate and delete users";
    LocalPerson = "local people": "suspended: they get no sign-in link, and their keys stop";
    PersonSession = "sessions of people and sign-in links": "ended for good";
    Grant = "grants": "ended for good, with their codes and refresh tokens";
    Identity = "identities": "suspended: they make no workload an agent";
    Resource = "resources with an `agent_id`": "suspended: the agent is not their service";
    Domain = "domains": "suspended: no verdict shows them; verified ones are looked up again";
    Webhook = "webhooks": "suspended: disabled with the reason `restored`";
    Approval = "approvals": "expired if they were pending, or approved and not collected";
    Signature = "signed requests and assertions": "refused if they can be older than the restore";
    SingleUseToken = "single-use tokens of issuers": "refused if they can be older than the restore";
    IdempotencyKey = "idempotency keys": "forgotten, with the secrets in their stored answers";
    NodeCertificate = "certificates of nodes": "refused, because they name the old cluster";
}
