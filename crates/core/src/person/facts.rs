//! A person as policies and `allowed_people` see them.

use std::collections::BTreeSet;

use authrai_codec::Sha256;
use serde::Serialize;

use super::UnknownGroups;
use crate::{Hash, Roles, codec, id::PersonId};

/// The attributes of a person that policies can see.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PersonFacts {
    pub id: PersonId,
    /// Assigned and group-derived roles.
    pub roles: Roles,
    /// All groups, or why they are unknown.
    pub groups: Result<BTreeSet<String>, UnknownGroups>,
}

impl PersonFacts {
    /// Hashes the attributes. A policy evaluation remains valid as long as this digest is
    /// unchanged.
    pub fn digest(&self) -> Hash {
        Sha256::digest(codec::encode(self))
    }
}
