//! Lists every kind of credential and trust anchor, and how a restore affects it.
//!
//! The CLI prints this table, and tests check the runbook and the actual behavior against it.
//! Adding a field to the state is a compile error until `restart_from_backup` handles it.

/// Declares [`CredentialKind`]. Each row has the variant, its display name and the effect of a
/// restore.
macro_rules! credentials {
    ($( $variant:ident = $name:literal: $effect:literal; )+) => {
        /// Anything that grants access and may have been revoked after a backup was taken.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum CredentialKind {
            $( #[doc = concat!($name, ": ", $effect, ".")] $variant, )+
        }

        impl CredentialKind {
            /// Every kind, with its display name and the effect of a restore.
            pub const TABLE: &[(Self, &str, &str)] = &[$( (Self::$variant, $name, $effect) ),+];
        }
    };
}

credentials! {
    SigningKey = "signing keys": "permanently revoked; each node creates a new one";
    Token = "tokens": "permanently invalid, including on-behalf-of and derived tokens";
    OperatorKey = "operator keys": "deleted; the restore prints the only new one";
    ApiKey = "API keys": "suspended, with their earlier secrets and the keys that they created";
    Session = "dashboard sessions": "rejected while their key is suspended or deleted";
    Agent = "agents": "suspended, with their secrets, public keys and `jwks`";
    TrustedIssuer = "trusted issuers": "suspended: their tokens cannot authenticate agents";
    IdentityProvider = "identity providers": "suspended: nobody signs in, and SCIM can only read, deactivate and delete users";
    LocalPerson = "local people": "suspended: they get no sign-in link, and their keys stop";
    PersonSession = "sessions of people and sign-in links": "permanently revoked";
    Grant = "grants": "permanently revoked, with their codes and refresh tokens";
    Identity = "identities": "suspended: workloads cannot authenticate with them";
    Resource = "resources with an `agent_id`": "suspended: the agent cannot act as the resource";
    Upstream = "upstreams and gateway secrets": "suspended with their resource: no account is connected or used";
    Domain = "domains": "suspended: no verdict shows them; verified ones are looked up again";
    Webhook = "webhooks": "suspended: disabled with the reason `restored`";
    Approval = "approvals": "expired if they were pending, or approved and not collected";
    Signature = "signed requests and assertions": "rejected if they might predate the restore";
    SingleUseToken = "single-use tokens of issuers": "rejected if they might predate the restore";
    IdempotencyKey = "idempotency keys": "deleted, along with the secrets in their stored responses";
    NodeCertificate = "certificates of nodes": "rejected, because they name the old cluster";
}
