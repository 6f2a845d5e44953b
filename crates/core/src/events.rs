//! Events. Every state change is an event, which is applied to the state, linked into an audit
//! chain and delivered to webhooks.

use super::{
    State, Subject,
    agent::AgentEvent,
    api_key::ApiKeyEvent,
    approval::ApprovalEvent,
    audit::AuditEvent,
    billing::BillingEvent,
    call::CallEvent,
    capacity::{CapacityEvent, stored::Size},
    cluster::ClusterEvent,
    dns_domain::DomainEvent,
    grant::GrantEvent,
    id::Tenant,
    idempotency::IdempotencyEvent,
    identity_provider::IdentityProviderEvent,
    key_file::KeyFileEvent,
    operator_key::OperatorKeyEvent,
    organization::OrganizationEvent,
    person::PersonEvent,
    policy::PolicyEvent,
    protected_resource::ProtectedResourceEvent,
    scim_user::ScimUserEvent,
    session::SessionEvent,
    signing_key::SigningKeyEvent,
    token::TokenEvent,
    trust::TrustEvent,
    webhook::WebhookEvent,
};

/// An event and its audit chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    pub chain: Tenant,
    pub fact: Fact,
    /// Whether `authrai apply` caused the event. See [`crate::mark`].
    pub(crate) is_from_apply: bool,
}

impl Event {
    pub fn new(chain: Tenant, fact: impl Into<Fact>) -> Self {
        Self { chain, fact: fact.into(), is_from_apply: false }
    }
}

/// Declares [`Fact`], with one variant per resource kind.
macro_rules! facts {
    ($( $variant:ident($events:ident) ),+ $(,)?) => {
        /// A state change. Carries all the data [`State::apply`] needs.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Fact {
            $(
                #[doc = concat!("See [`", stringify!($events), "`].")]
                $variant($events),
            )+
        }

        $(
            impl From<$events> for Fact {
                fn from(event: $events) -> Self {
                    Self::$variant(event)
                }
            }
        )+

        impl Fact {
            /// The names of the audited events, per resource kind.
            #[cfg(test)]
            pub(crate) const NAMES: &[&[&str]] = &[$( $events::NAMES ),+];

            /// Returns the audit log name, or `None` for bookkeeping events, which are not audited.
            pub fn name(&self) -> Option<&'static str> {
                match self { $( Self::$variant(event) => event.name(), )+ }
            }

            /// Returns the resources that the event is about.
            pub fn subject(&self) -> Subject {
                match self { $( Self::$variant(event) => event.subject(), )+ }
            }

            /// Returns the event's audit log data in RFC 8785 form, or an empty object for
            /// bookkeeping events.
            pub fn data(&self) -> Vec<u8> {
                match self { $( Self::$variant(event) => event.data(), )+ }
            }

            /// Measures the largest record the event adds to or replaces in `state`. Returns `None`
            /// if it adds nothing larger than an id.
            pub(super) fn stored(&self, state: &State) -> Option<Size> {
                match self { $( Self::$variant(event) => event.stored(state), )+ }
            }

            /// Updates the records. Called only by [`State::apply`].
            pub(super) fn apply(&self, state: &mut State) {
                match self { $( Self::$variant(event) => event.apply(state), )+ }
            }
        }
    };
}

facts! {
    Organization(OrganizationEvent),
    ApiKey(ApiKeyEvent),
    Agent(AgentEvent),
    Token(TokenEvent),
    Call(CallEvent),
    Policy(PolicyEvent),
    Approval(ApprovalEvent),
    SigningKey(SigningKeyEvent),
    KeyFile(KeyFileEvent),
    OperatorKey(OperatorKeyEvent),
    Webhook(WebhookEvent),
    Domain(DomainEvent),
    Resource(ProtectedResourceEvent),
    Trust(TrustEvent),
    IdentityProvider(IdentityProviderEvent),
    Person(PersonEvent),
    Session(SessionEvent),
    Grant(GrantEvent),
    ScimUser(ScimUserEvent),
    Billing(BillingEvent),
    Idempotency(IdempotencyEvent),
    Cluster(ClusterEvent),
    Capacity(CapacityEvent),
    Audit(AuditEvent),
}
