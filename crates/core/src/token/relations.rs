//! Indexes tokens by parent, root, person and grant. Not used for verification.
//!
//! The index includes revoked and expired tokens, except those that became invalid before the state
//! was restored from a snapshot. It can therefore differ between replicas, and the core must not
//! base decisions on it.

use super::TokenContext;
use crate::{
    collections::Tree,
    id::{GrantId, PersonId, Tenant, TokenId},
};

/// A relation to other tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Relation {
    /// Direct children of this token.
    Parent(TokenId),
    /// All tokens in chains rooted at this token.
    Root(TokenId),
    /// A tenant's tokens on behalf of this person.
    Person(Tenant, PersonId),
    /// Tokens derived from this grant.
    Grant(GrantId),
}

/// Tokens that have a context, indexed by relation.
#[derive(Debug, Clone, Default)]
pub(super) struct RelationIndex(Tree<(Relation, TokenId)>);

fn relations(tenant: Tenant, context: &TokenContext) -> impl Iterator<Item = Relation> {
    let person = context.on_behalf_of.map(|authority| Relation::Person(tenant, authority.person));
    let grant = context.on_behalf_of.and_then(|authority| authority.grant).map(Relation::Grant);
    let relations =
        [context.parent().map(Relation::Parent), context.root().map(Relation::Root), person, grant];
    relations.into_iter().flatten()
}

impl RelationIndex {
    pub(super) fn insert(&mut self, tenant: Tenant, id: TokenId, context: &TokenContext) {
        for relation in relations(tenant, context) {
            self.0.insert((relation, id));
        }
    }

    pub(super) fn remove(&mut self, tenant: Tenant, id: TokenId, context: &TokenContext) {
        for relation in relations(tenant, context) {
            self.0.remove(&(relation, id));
        }
    }

    /// Returns tokens with this relation that are older than `after`, newest first.
    pub(super) fn newest(
        &self,
        relation: Relation,
        after: Option<TokenId>,
    ) -> impl Iterator<Item = TokenId> {
        let first = self.0.rank(&(relation, TokenId([0; 16])));
        let after = self.0.rank(&(relation, after.unwrap_or(TokenId([u8::MAX; 16]))));
        (first..after).rev().filter_map(|index| self.0.nth(index).map(|(_, id)| *id))
    }
}
