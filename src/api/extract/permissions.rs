//! Permissions as types, with which a handler states what its caller needs.

use authrai_core::Permission;

/// A permission as a type, or several of them.
pub trait Requires: Send + Sync + 'static {
    /// Whether the caller must be a person.
    const TAKES_A_PERSON: bool = false;
    /// Whether a person is admitted without the permissions, which the handler then checks.
    const ADMITS_ANY_PERSON: bool = false;
    /// Whether the caller must act in the live environment, even if its permissions exist in both.
    const TAKES_LIVE: bool = false;

    /// Returns the permissions that the caller needs, all of them.
    fn permissions() -> impl Iterator<Item = Permission>;
}

impl<A: Requires, B: Requires> Requires for (A, B) {
    const TAKES_A_PERSON: bool = A::TAKES_A_PERSON || B::TAKES_A_PERSON;
    const TAKES_LIVE: bool = A::TAKES_LIVE || B::TAKES_LIVE;

    fn permissions() -> impl Iterator<Item = Permission> {
        A::permissions().chain(B::permissions())
    }
}

impl Requires for perm::All {
    fn permissions() -> impl Iterator<Item = Permission> {
        Permission::ALL.into_iter()
    }
}

impl Requires for perm::AnyPerson {
    const TAKES_A_PERSON: bool = true;

    fn permissions() -> impl Iterator<Item = Permission> {
        std::iter::empty()
    }
}

impl<P: Requires> Requires for perm::OrSubject<P> {
    const ADMITS_ANY_PERSON: bool = true;

    fn permissions() -> impl Iterator<Item = Permission> {
        P::permissions()
    }
}

impl Requires for perm::Live {
    const TAKES_LIVE: bool = true;

    fn permissions() -> impl Iterator<Item = Permission> {
        std::iter::empty()
    }
}

macro_rules! permissions {
    ($($name:ident),+ $(,)?) => {
        /// The permissions as types, for the extractor `Caller`.
        pub mod perm {
            /// Every permission, in the live environment.
            pub enum All {}

            /// No permission, but the session of a person.
            pub enum AnyPerson {}

            /// The permissions `P`, or the session of the person whom the record is about.
            pub struct OrSubject<P>(std::marker::PhantomData<P>);

            /// No permission, but the live environment.
            pub enum Live {}

            $(
                #[doc = concat!("See [`authrai_core::Permission::", stringify!($name), "`].")]
                pub enum $name {}
            )+
        }

        $(
            impl Requires for perm::$name {
                fn permissions() -> impl Iterator<Item = Permission> {
                    std::iter::once(Permission::$name)
                }
            }
        )+
    };
}

permissions! {
    AgentsRead, AgentsWrite, TokensIssue, TokensRead, TokensRevoke, ApiKeysRead, ApiKeysWrite,
    AuditRead, PoliciesRead, PoliciesWrite, ApprovalsRead, ApprovalsWrite,
    DomainsRead, DomainsWrite,
    BillingRead, BillingWrite,
    WebhooksRead, WebhooksWrite,
    ResourcesRead, ResourcesWrite, TrustedIssuersRead, TrustedIssuersWrite,
    IdentityProvidersRead, PeopleRead, PeopleWrite, GrantsRead, GrantsWrite,
}
