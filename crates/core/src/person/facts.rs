//! A person as policies and `allowed_people` see them.

use std::collections::BTreeSet;

use serde::Serialize;
use sha2::{Digest, Sha256};

use super::UnknownGroups;
use crate::{Hash, Roles, codec, id::PersonId};

/// All that policies know of a person.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PersonFacts {
    pub id: PersonId,
    /// The assigned roles, and those of the groups.
    pub roles: Roles,
    /// All groups, or why they are unknown.
    pub groups: Result<BTreeSet<String>, UnknownGroups>,
}

impl PersonFacts {
    /// Returns a digest. An evaluation of policies stays valid while the digest stays the same.
    pub fn digest(&self) -> Hash {
        Sha256::digest(codec::encode(self)).into()
    }
}
