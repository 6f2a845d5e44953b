//! Roles and the permissions they grant.

use std::collections::BTreeSet;

use super::permission::{Permission, Permissions};
use crate::{Version, codec::stored_tags, id::Environment};

stored_tags! {
    /// A role. Every role lets a person sign in, connect hosts and confirm requests made on their
    /// behalf.
    pub enum Role {
        /// No permissions.
        1 => Member = "member",
        /// Approves and denies token requests.
        2 => Approver = "approver",
        /// Reads everything.
        3 => Auditor = "auditor",
        /// Reads everything, and has full write access to the test environment.
        4 => Developer = "developer",
        /// Every permission.
        5 => Admin = "admin",
    }
}

/// A person's roles.
pub type Roles = BTreeSet<Role>;

impl Role {
    fn gives(self, permission: Permission, environment: Environment) -> bool {
        use Permission::{AgentsRead, ApprovalsRead, ApprovalsWrite};

        let reads = permission.as_str().ends_with(":read");
        match self {
            Self::Member => false,
            Self::Approver => [AgentsRead, ApprovalsRead, ApprovalsWrite].contains(&permission),
            Self::Auditor => reads,
            Self::Developer => {
                reads || environment == Environment::Test && !permission.requires_live_key()
            }
            Self::Admin => true,
        }
    }
}

impl Permissions {
    /// Returns the permissions these roles grant in an environment while `version` is active.
    pub fn of_roles(roles: &Roles, environment: Environment, version: Version) -> Self {
        if roles.contains(&Role::Admin) {
            return Self::all();
        }

        Self::all()
            .in_version(version)
            .filter(|permission| roles.iter().any(|role| role.gives(*permission, environment)))
            .collect()
    }
}
