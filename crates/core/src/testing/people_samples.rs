//! Sample identity providers, people, sessions, grants and SCIM users.
//!
//! Person `n` of provider 1 has the id [`usr`]`(n)`, and their first session the id [`ses`]`(n)`.

use std::collections::{BTreeMap, BTreeSet};

use super::{client_samples::*, world::*};
use crate::{
    grant::*, id::*, identity_provider::*, person::*, policy::*, scim_user::*, session::*,
    token::*, *,
};

/// The identifier of resource 1.
pub const SERVICE: &str = "https://R1.example/";
/// The hash of provider 1's SCIM secret.
pub const SCIM_SECRET: Hash = [0x5c; 32];
/// The hash of every grant's code.
pub const CODE_HASH: Hash = [0xac; 32];
/// The hash of every grant's refresh secret.
pub const REFRESH_HASH: Hash = [0x4e; 32];

pub fn idp(n: u128) -> ProviderId {
    ProviderId::from_ulid(n)
}
pub fn usr(n: u128) -> PersonId {
    PersonId::from_ulid(n)
}
pub fn ses(n: u128) -> SessionId {
    SessionId::from_ulid(n)
}
pub fn grt(n: u128) -> GrantId {
    GrantId::from_ulid(n)
}
pub fn scim(n: u128) -> ScimUserId {
    ScimUserId::from_ulid(n)
}

/// Returns a hash that differs for each kind and number.
pub fn hash_for(kind: u8, n: u128) -> Hash {
    let mut hash = [kind; 32];
    hash[16..].copy_from_slice(&n.to_be_bytes());
    hash
}

pub fn texts<T: FromIterator<String>>(texts: &[&str]) -> T {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

/// Returns mappings in which each role has a group of the same name.
pub fn mappings(roles: &[Role]) -> BTreeMap<String, Roles> {
    roles.iter().map(|role| (role.as_str().to_owned(), [*role].into())).collect()
}

/// Returns a provider that has a group for each role, and declares the group `finance`.
pub fn new_provider(n: u8) -> CreateIdentityProvider {
    let settings = ProviderSettings {
        name: format!("Provider {n}"),
        groups: texts(&["finance"]),
        role_mappings: mappings(&Role::ALL),
        accept_id_jag: true,
        ..ProviderSettings::default()
    };
    CreateIdentityProvider {
        id: idp(n.into()),
        issuer: format!("https://p{n}.example"),
        subject_claim: "sub".into(),
        settings,
        groups_can_approve_if_first: true,
    }
}

pub fn update_provider(n: u128, change: impl FnOnce(&mut ProviderChanges)) -> Action {
    let mut changes = ProviderChanges::default();
    change(&mut changes);
    UpdateIdentityProvider { id: idp(n), changes }.into()
}

/// Returns account `n` at provider 1's initial revision. Each of its strings contains the word
/// `private`.
pub fn account(n: u128) -> Account {
    Account {
        provider: idp(1),
        revision: 0,
        subject: format!("private-subject-{n}"),
        mac: hash_for(b'm', n),
        name: Some(format!("private name {n}")),
        email: Some(format!("private-{n}@example.com")),
    }
}

pub fn new_session(n: u128) -> NewSession {
    NewSession { id: ses(n), secret_hash: hash_for(b's', n) }
}

/// Builds the command that creates local person `n` in organization 1, with link `n`.
pub fn new_person(n: u128, roles: &[Role]) -> CreatePerson {
    CreatePerson {
        id: usr(n),
        org: org(1),
        name: format!("private name {n}"),
        email: account(n).email,
        roles: roles.iter().copied().collect(),
        link_hash: hash_for(b'l', n),
    }
}

pub fn new_link(person: u128, link: u128) -> CreateSignInLink {
    CreateSignInLink { id: usr(person), link_hash: hash_for(b'l', link) }
}

pub fn sign_in_with_link(person: u128, link: u128, session: u128) -> Command {
    let sign_in = SignInWithLink { link_hash: hash_for(b'l', link), session: new_session(session) };
    command(Actor::Person(usr(person)), sign_in.into())
}

pub fn suspend_person(n: u128, suspended: bool) -> Action {
    UpdatePerson { id: usr(n), roles: None, suspended: Some(suspended) }.into()
}

pub fn assign_roles(n: u128, roles: &[Role]) -> Action {
    UpdatePerson { id: usr(n), roles: Some(roles.iter().copied().collect()), suspended: None }
        .into()
}

/// Builds a command from a person with this session and environment.
pub fn in_session(
    person: u128,
    session: u128,
    environment: Environment,
    action: impl Into<Action>,
) -> Command {
    let credential = Some(Credential::Session((ses(session), environment)));
    Command { credential, ..command(Actor::Person(usr(person)), action.into()) }
}

/// Builds a command from person `n`, using their first session in the live environment.
pub fn by_person(n: u128, action: impl Into<Action>) -> Command {
    in_session(n, n, Environment::Live, action)
}

/// Builds a SCIM command from provider 1.
pub fn by_provider(action: impl Into<Action>) -> Command {
    let credential = Some(Credential::ScimSecret(SCIM_SECRET));
    Command { credential, ..command(Actor::Provider(idp(1)), action.into()) }
}

/// Returns the command that creates the SCIM user of account `n`.
pub fn new_scim_user(n: u128) -> PutScimUser {
    let Account { subject, mac, .. } = account(n);
    PutScimUser {
        id: scim(n),
        replaces: None,
        user_name: format!("private-user-{n}"),
        user_name_key: Default::default(),
        external_id: Some((subject, mac)),
        active: true,
        attributes: r#"{"displayName":"private"}"#.into(),
        same_email: Default::default(),
    }
}

/// Builds a one-day consent for agent 1 to read resource 1, and to write with approval.
pub fn new_consent(n: u128) -> Consent {
    Consent {
        id: grt(n),
        agent: agent(1),
        host: None,
        client: GrantClient {
            id: agent(1).to_string(),
            name: "Client".to_owned(),
            proof: ClientProof::Agent,
            redirect_uri: "app:/".into(),
        },
        resource: res(1),
        scope: texts(&["db.read"]),
        on_approval: texts(&["db.write"]),
        ttl_s: 86_400,
        code_hash: CODE_HASH,
        document_redirects: Vec::new(),
        account: None,
    }
}

/// Returns a genuine use of grant `n`, under the first key version.
pub fn use_of(n: u128, presented: Presented) -> GrantUse {
    let presented_hash = match presented {
        Presented::Code => CODE_HASH,
        Presented::RefreshToken(_) => REFRESH_HASH,
    };
    GrantUse {
        grant: grt(n),
        presented,
        presented_hash,
        refresh_hash: REFRESH_HASH,
        key_version: 1,
    }
}

/// Returns consent `n` to a public host without an agent, which gets the id `n` too.
pub fn new_host_consent(n: u128, metadata_url: Option<&str>) -> Consent {
    let metadata_url = metadata_url.map(str::to_owned);
    let host = NewHost { metadata_url, name: "host.example".into(), public_key: hash_for(b'h', n) };
    let mut consent = Consent { agent: agent(n), host: Some(host), ..new_consent(n) };
    consent.client.proof = ClientProof::None;
    consent
}

/// Builds the commands that add provider 1 (with SCIM) and resource 1 to Alice's organization.
pub fn people_setup() -> Vec<Command> {
    let secret = SetScimSecret { id: idp(1), secret_hash: Some(SCIM_SECRET) };
    let actions: [Action; 3] = [new_provider(1).into(), secret.into(), new_resource(1).into()];
    actions.map(|action| command(ALICE, action)).into()
}

impl World {
    /// Returns the state after [`people_setup`], in which person 1 has signed in as a member.
    pub fn with_people() -> Self {
        let mut world = Self::new();
        for command in people_setup() {
            world.accepts(&command);
        }
        world.join(1, &["member"]);
        world
    }

    /// Runs a command that must succeed, and returns the names of its events.
    #[track_caller]
    pub fn accepts(&mut self, command: &Command) -> Vec<&'static str> {
        self.run(command).expect("accepted").1
    }

    /// Returns the command's rejection, if any, without changing the state.
    pub fn rejection(&self, command: &Command) -> Option<Rejection> {
        self.state.decide(self.state.clock, command).and_then(|decision| decision.reply).err()
    }

    /// Returns account `n` at provider 1's current revision.
    pub fn account(&self, n: u128) -> Account {
        let revision =
            self.state.identity_providers.get(&idp(1)).map_or(0, |provider| provider.revision);
        Account { revision, ..account(n) }
    }

    /// Returns the command that signs person `n` in with these groups.
    pub fn sign_in(&self, n: u128, session: u128, groups: &[&str]) -> Command {
        let groups: BTreeSet<String> = texts(groups);
        let sign_in = SignIn {
            account: self.account(n),
            groups,
            unknown_groups: None,
            session: new_session(session),
        };
        command(Actor::Person(usr(n)), sign_in.into())
    }

    /// Starts the first session of person `n`.
    #[track_caller]
    pub fn join(&mut self, n: u128, groups: &[&str]) -> Vec<&'static str> {
        self.accepts(&self.sign_in(n, n, groups))
    }

    /// Returns the command with which agent 1 presents an ID-JAG about account `n`.
    pub fn admit(&self, n: u128) -> Command {
        command(Actor::Agent(agent(1)), AdmitPerson { id: usr(n), account: self.account(n) }.into())
    }

    /// Returns a policy-approved token `n` for agent `of` to read resource 1, starting now.
    pub fn service_token(&self, n: u128, of: u128) -> IssueToken {
        let evaluation = self.evaluate(of, Vec::new(), PolicyDecision::Allow(None));
        let token = IssueToken { evaluation, ..new_token(n, of, self.state.clock / 1000, 300) };
        hashed(token.with(|request| {
            request.scope = texts(&["db.read"]);
            request.target_service = SERVICE.into();
        }))
    }

    /// Returns `token` as if it was evaluated against the current policies and resources.
    pub fn current(&self, mut token: IssueToken) -> IssueToken {
        let tenant = self.state.agents[&token.request.agent].tenant;
        token.evaluation.policy_epoch = self.state.policies.epoch(tenant);
        token
    }

    /// Returns token `n` of a grant.
    pub fn grant_token(&self, n: u128, grant: u128, presented: Presented) -> IssueToken {
        let of = self.state.grants.get(&grt(grant)).map_or(agent(1), |grant| grant.agent);
        let proof = Basis::Grant(use_of(grant, presented));
        self.on_behalf(self.service_token(n, u128::from_be_bytes(of.0)), proof)
    }

    /// Returns token `n` of agent 1 for a fresh ID-JAG about `person`.
    pub fn asserted_token(&self, n: u128, person: u128) -> IssueToken {
        let issued_s = self.state.clock / 1000;
        let asserted = AssertedPerson {
            provider: idp(1),
            revision: self.account(person).revision,
            person: usr(person),
            epoch: self.state.people.get(&usr(person)).map_or(0, |person| person.epoch),
            nonce: hash_for(b'n', n),
            issued_s,
            expires_s: issued_s + 300,
        };
        self.on_behalf(self.service_token(n, 1), Basis::Assertion(Box::new(asserted)))
    }

    fn on_behalf(&self, token: IssueToken, proof: Basis) -> IssueToken {
        let mut token = token.with(|request| request.source.basis = proof);
        token.evaluation.person = person_digest(&self.state, &token.request);
        token
    }

    /// Whether token `n` is neither revoked nor paused, directly or through its context.
    pub fn is_valid(&self, n: u128) -> bool {
        let token = self.state.tokens.get(&tok(n));
        token.is_some_and(|token| self.state.effective_status(token) == EffectiveStatus::Valid)
    }

    pub fn has_session(&self, n: u128) -> bool {
        let session = self.state.sessions.get(&ses(n));
        session.is_some_and(|session| self.state.person_of(session, self.state.clock).is_some())
    }

    pub fn has_grant(&self, n: u128) -> bool {
        self.state
            .grants
            .get(&grt(n))
            .is_some_and(|grant| self.state.is_live(grant, self.state.clock))
    }
}

/// Builds the command in which a token's agent requests it.
pub fn by_holder(token: IssueToken) -> Command {
    command(Actor::Agent(token.request.agent), token.into())
}

/// Returns the digest of a request's person, as a current evaluation would have it.
pub fn person_digest<'a>(state: &State, request: impl Into<RequestRef<'a>>) -> Option<Hash> {
    Some(request.into().parties(state).ok()?.person?.digest())
}
