//! Sample upstreams and personal accounts. Resource 8 has the upstream.

use std::sync::Arc;

use super::{client_samples::*, people_samples::*, world::*};
use crate::{
    Action, Command, Hash, Millis,
    grant::{Consent, Presented},
    key_file::Sealed,
    protected_resource::{CreateResource, UpdateResource},
    token::{IssueToken, TokenFingerprint},
    upstream::*,
};

pub const UPSTREAM_URL: &str = "https://notes.example/mcp";
/// The hash of resource 8's gateway secret.
pub const GATEWAY_SECRET: Hash = [0x6a; 32];
/// The hash of every pending grant's `state`.
pub const STATE_HASH: Hash = [0x57; 32];
/// The number of the grant and of the token that [`CONNECTING`] creates.
pub const CONNECTED: u128 = 80;

/// The steps in which person 1 connects an account, and the gateway gets its token.
pub const CONNECTING: [fn(&World) -> Command; 7] = [
    |_| command(ALICE, upstream_resource().into()),
    |_| command(ALICE, set_gateway_secret(Some(GATEWAY_SECRET))),
    |_| by_person(1, account_consent(CONNECTED, Some(STATE_HASH))),
    |_| by_person(1, claim_callback(CONNECTED)),
    |_| by_person(1, link_account(CONNECTED)),
    |world| by_holder(world.account_token(CONNECTED, CONNECTED)),
    |world| command(NODE, ReleaseUpstreamToken(world.release_request(CONNECTED)).into()),
];

pub fn an_upstream() -> Upstream {
    let oauth = OAuthSettings {
        issuer: "https://notes.example".into(),
        authorization_endpoint: "https://notes.example/authorize".into(),
        token_endpoint: "https://notes.example/token".into(),
        client_id: Some("client".into()),
        ..OAuthSettings::default()
    };
    Upstream {
        settings: UpstreamSettings { url: UPSTREAM_URL.into(), oauth: Some(oauth) },
        client_secret: Some(Sealed(vec![9; 4])),
    }
}

pub fn upstream_resource() -> CreateResource {
    CreateResource { upstream: Some(Arc::new(an_upstream())), ..new_resource(8) }
}

pub fn set_upstream(upstream: Option<Upstream>) -> UpdateResource {
    UpdateResource { upstream: Some(upstream.map(Arc::new)), ..update_resource(8) }
}

pub fn set_gateway_secret(secret_hash: Option<Hash>) -> Action {
    SetGatewaySecret { id: res(8), secret_hash }.into()
}

pub fn account_consent(grant: u128, state_hash: Option<Hash>) -> Consent {
    let upstream = an_upstream().settings.digest();
    let account = NewAccount { upstream, sealed: Sealed(vec![0; 4]), state_hash };
    Consent { resource: res(8), account: Some(account), ..new_consent(grant) }
}

pub fn claim_callback(grant: u128) -> ClaimCallback {
    ClaimCallback { grant: grt(grant), resource: res(8), state_hash: STATE_HASH }
}

pub fn account_tokens(fill: u8, refresh_at: Option<Millis>) -> AccountTokens {
    AccountTokens { sealed: Sealed(vec![fill; 4]), refresh_at }
}

pub fn link_account(grant: u128) -> LinkAccount {
    LinkAccount { grant: grt(grant), tokens: account_tokens(1, None), code_hash: CODE_HASH }
}

/// Returns a request for a token that was never issued.
pub fn a_release_request() -> ReleaseRequest {
    let token = TokenFingerprint { id: tok(CONNECTED), hash: hash(0) };
    ReleaseRequest { secret_hash: GATEWAY_SECRET, token, upstream_url: UPSTREAM_URL.into() }
}

/// Returns the claim that follows an upstream's 401 to the first generation.
pub fn claim_refresh(request: ReleaseRequest, claim: u8) -> ClaimRefresh {
    ClaimRefresh { request, generation: 1, rejected_generation: Some(1), claim: [claim; 16] }
}

pub fn finish_refresh(claim: u8) -> FinishRefresh {
    let result = RefreshResult::Refreshed(account_tokens(2, None));
    FinishRefresh { grant: grt(CONNECTED), claim: [claim; 16], result }
}

pub fn disconnect_account(claim: u8) -> DisconnectAccount {
    DisconnectAccount { grant: grt(CONNECTED), claim: [claim; 16] }
}

impl World {
    /// Runs [`CONNECTING`].
    pub fn connect_account(&mut self) {
        for step in CONNECTING {
            let next = step(self);
            self.accepts(&next);
        }
    }

    /// Returns token `n` for resource 8, which redeems the grant's code.
    pub fn account_token(&self, n: u128, grant: u128) -> IssueToken {
        self.grant_token(n, grant, Presented::Code)
            .with(|request| request.target_service = new_resource(8).identifier.into())
    }

    /// Returns the gateway's request for the holder of token `n`.
    pub fn release_request(&self, n: u128) -> ReleaseRequest {
        let record = self.state.tokens.get(&tok(n)).expect("an issued token");
        let token = TokenFingerprint { id: tok(n), hash: record.hash };
        ReleaseRequest { token, ..a_release_request() }
    }
}
