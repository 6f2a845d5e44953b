//! Marker types that declare the permissions a handler requires.

use authrai_core::Permission;

/// One or more permissions, as a type.
pub trait Requires: Send + Sync + 'static {
    /// Whether the caller must be a person.
    const TAKES_A_PERSON: bool = false;
    /// Whether any person is admitted, leaving the permission check to the handler.
    const ADMITS_ANY_PERSON: bool = false;
    /// Whether the caller must act in the live environment, even if the permissions alone would
    /// allow the test environment.
    const TAKES_LIVE: bool = false;

    /// Returns the required permissions. The caller must have all of them.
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
        authrai_core::Permissions::administrative().iter()
    }
}

impl Requires for perm::AnyPerson {
    const TAKES_A_PERSON: bool = true;

    fn permissions() -> impl Iterator<Item = Permission> {
        std::iter::empty()
    }
}

impl<P: Requires> Requires for perm::OrNamed<P> {
    const ADMITS_ANY_PERSON: bool = true;

    fn permissions() -> impl Iterator<Item = Permission> {
        P::permissions()
    }
}

impl Requires for perm::PerSection {
    fn permissions() -> impl Iterator<Item = Permission> {
        std::iter::empty()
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
        /// Marker types for the `Caller` extractor.
        pub mod perm {
            /// Every permission but `billing:*`, in the live environment.
            pub enum All {}

            /// Any person's session, regardless of permissions.
            pub enum AnyPerson {}

            /// Requires the permissions `P`, unless the caller is a person whom the record names.
            pub struct OrNamed<P>(std::marker::PhantomData<P>);

            /// Any key or person. The handler requires permissions for each section of a
            /// configuration.
            pub enum PerSection {}

            /// Any caller in the live environment.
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
