//! Personal accounts: each person's own credentials at the service behind a resource.
//!
//! An account is part of a grant and ends with it. The core sees only ciphertext. It decides who
//! may link an account, which node may refresh it, and which gateway may get its access token.

mod commands;
mod records;
mod release;
mod settings;
#[cfg(test)]
mod tests;

pub use commands::{
    ClaimCallback, ClaimRefresh, DisconnectAccount, FinishRefresh, LinkAccount, RefreshResult,
    ReleaseUpstreamToken, SetGatewaySecret,
};
pub use records::{Account, AccountTokens, ClaimId, NewAccount, NextStep, PendingLink};
pub use release::ReleaseRequest;
pub use settings::{
    AuthMethod, GatewaySecret, OAuthSettings, Upstream, UpstreamKind, UpstreamSettings,
};
