//! An index of the tokens with an origin, by their relations. Verification does not use it.
//!
//! It has every record with an origin, revoked and expired tokens included. It follows from the records,
//! except for tokens that stopped being valid before the state was restored, so the core must not decide
//! anything with it.

use super::Origin;
use crate::{
    collections::Tree,
    id::{GrantId, PersonId, Tenant, TokenId},
};

/// A relation to other tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kin {
    /// The tokens that derive directly from this one.
    Parent(TokenId),
    /// All tokens of the chains that begin with this one.
    Root(TokenId),
    /// The tokens of a tenant on behalf of this person.
    Person(Tenant, PersonId),
    /// The tokens that derive from this grant.
    Grant(GrantId),
}

/// The tokens with an origin, by their relations.
#[derive(Debug, Clone, Default)]
pub(super) struct KinIndex(Tree<(Kin, TokenId)>);

fn relations(tenant: Tenant, origin: &Origin) -> impl Iterator<Item = Kin> {
    let person = origin.mandate.map(|it| Kin::Person(tenant, it.person));
    let grant = origin.mandate.and_then(|it| it.grant).map(Kin::Grant);
    let relations = [origin.parent().map(Kin::Parent), origin.root().map(Kin::Root), person, grant];
    relations.into_iter().flatten()
}

impl KinIndex {
    pub(super) fn insert(&mut self, tenant: Tenant, id: TokenId, origin: &Origin) {
        for relation in relations(tenant, origin) {
            self.0.insert((relation, id), ());
        }
    }

    pub(super) fn remove(&mut self, tenant: Tenant, id: TokenId, origin: &Origin) {
        for relation in relations(tenant, origin) {
            self.0.remove(&(relation, id));
        }
    }

    /// Returns the tokens with this relation that are older than `after`, the newest first.
    pub(super) fn newest(
        &self,
        relation: Kin,
        after: Option<TokenId>,
    ) -> impl Iterator<Item = TokenId> {
        let first = self.0.rank(&(relation, TokenId([0; 16])));
        let after = self.0.rank(&(relation, after.unwrap_or(TokenId([u8::MAX; 16]))));
        (first..after).rev().filter_map(|place| self.0.nth(place).map(|((_, id), ())| *id))
    }
}
