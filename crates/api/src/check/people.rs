//! Signs in the people that a test describes, and records their consent.

use authrai_api_types::configuration::test_case::TestPerson;
use authrai_core::{
    Actor, Credential, Hash, Role,
    grant::{ClientProof, Consent, GrantClient, GrantUse, Presented},
    id::{AgentId, GrantId, PersonId, ProviderId, ResourceId, SessionId},
    identity_provider::{CreateIdentityProvider, ProviderSettings},
    key_file::Sealed,
    limits::GRANT_TTL_MAX_S,
    person::{Account, UnknownGroups, UpdatePerson},
    session::{NewSession, SignIn},
    upstream::NewAccount,
};
use authrai_node::actors::{CommandError, Sandbox};
use sha2::{Digest, Sha256};

/// Creates one identity provider per role, with that role as its default. A person needs a role to
/// sign in, and mapping the role from a group would give them a group that the test does not list.
pub(super) fn create_providers(sandbox: &mut Sandbox) -> Result<(), CommandError> {
    for role in Role::ALL {
        let settings = ProviderSettings {
            name: role.as_str().into(),
            default_role: Some(role),
            ..ProviderSettings::default()
        };
        let provider = CreateIdentityProvider {
            id: provider_of(role),
            issuer: format!("{}/{}", Sandbox::URL, role.as_str()),
            subject_claim: "sub".into(),
            settings,
            groups_can_approve_if_first: false,
        };
        sandbox.run(Sandbox::ADMINISTRATOR, None, provider)?;
    }
    Ok(())
}

const fn provider_of(role: Role) -> ProviderId {
    ProviderId::from_ulid(role as u128)
}

/// The people of one test.
#[derive(Default)]
pub(super) struct People(Vec<(TestPerson, PersonId)>);

impl People {
    /// Records the person's consent to these scopes, and returns the authorization code.
    pub(super) fn consent(
        &mut self,
        sandbox: &mut Sandbox,
        person: &TestPerson,
        agent: AgentId,
        resource: ResourceId,
        scope: &[String],
    ) -> Result<GrantUse, CommandError> {
        let person_id = self.id_of(sandbox, person);
        let session = sign_in(sandbox, person_id, person)?;

        let grant = GrantId::from_ulid(sandbox.next_id());
        let code_hash = secret_of(grant.0);
        let consent = Consent {
            id: grant,
            agent,
            host: None,
            client: GrantClient {
                id: agent.to_string(),
                name: "test".into(),
                proof: ClientProof::Agent,
                redirect_uri: Sandbox::URL.into(),
            },
            resource,
            scope: scope.to_vec(),
            on_approval: Vec::new(),
            ttl_s: GRANT_TTL_MAX_S,
            code_hash,
            document_redirects: Vec::new(),
            account: upstream_account(sandbox, resource),
        };
        let credential = Credential::Session((session, Sandbox::TENANT.environment));
        sandbox.run(Actor::Person(person_id), Some(credential), consent)?;

        Ok(GrantUse {
            grant,
            presented: Presented::Code,
            presented_hash: code_hash,
            refresh_hash: code_hash,
            key_version: sandbox.state().key_versions.active,
        })
    }

    fn id_of(&mut self, sandbox: &mut Sandbox, person: &TestPerson) -> PersonId {
        if let Some((_, id)) = self.0.iter().find(|(other, _)| other == person) {
            return *id;
        }

        let id = PersonId::from_ulid(sandbox.next_id());
        self.0.push((person.clone(), id));
        id
    }
}

/// Returns an account that is already linked, because tests never contact the upstream.
fn upstream_account(sandbox: &Sandbox, resource: ResourceId) -> Option<NewAccount> {
    let upstream = sandbox.state().resources.get(&resource)?.upstream.as_ref()?.settings.digest();
    Some(NewAccount { upstream, sealed: Sealed::default(), state_hash: None })
}

fn sign_in(
    sandbox: &mut Sandbox,
    id: PersonId,
    person: &TestPerson,
) -> Result<SessionId, CommandError> {
    let roles = person.role_set();
    let provider = provider_of(roles.first().copied().unwrap_or(Role::Member));
    let record = sandbox.state().identity_providers.get(&provider);
    let account = Account {
        provider,
        revision: record.map_or(0, |provider| provider.revision),
        subject: id.to_string(),
        mac: secret_of(id.0),
        name: person.name.clone(),
        email: None,
    };

    let session = SessionId::from_ulid(sandbox.next_id());
    let sign_in = SignIn {
        account,
        groups: person.groups.iter().flatten().cloned().collect(),
        unknown_groups: (person.groups_unknown == Some(true)).then_some(UnknownGroups::Absent),
        session: NewSession { id: session, secret_hash: secret_of(session.0) },
    };
    sandbox.run(Actor::Person(id), None, sign_in)?;

    let assign = UpdatePerson { id, roles: Some(roles), suspended: None };
    sandbox.run(Sandbox::ADMINISTRATOR, None, assign)?;
    Ok(session)
}

/// Returns a hash that is unique to the record with this id.
pub(super) fn secret_of(id: [u8; 16]) -> Hash {
    Sha256::digest(id).into()
}
