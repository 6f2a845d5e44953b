//! Which people can use a resource. A resource is closed to people by default, and no policy can
//! open it.

use serde_json::{Value, json};

use crate::{
    codec::stored_enum,
    glob::Glob,
    person::{PersonFacts, UnknownGroups},
};

stored_enum! {
    /// The people on whose behalf agents can get tokens for a resource.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum AllowedPeople {
        1 => Nobody,
        2 => Everyone,
        /// Members of a group that matches one of these patterns.
        3 => Groups(Vec<String>),
    }
}

/// Why a token for a target cannot act on behalf of a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exclusion {
    /// The target is `any`, or not a registered resource.
    Unregistered,
    /// The resource allows nobody.
    Closed,
    /// The person is in none of the allowed groups.
    NotInGroups,
    /// The resource allows only certain groups, and the person's groups are unknown.
    UnknownGroups(UnknownGroups),
}

impl AllowedPeople {
    /// Returns why `person` is not allowed, or `None` if they are.
    pub fn excludes(&self, person: &PersonFacts) -> Option<Exclusion> {
        match (self, &person.groups) {
            (Self::Nobody, _) => Some(Exclusion::Closed),
            (Self::Everyone, _) => None,
            (Self::Groups(_), Err(why)) => Some(Exclusion::UnknownGroups(*why)),
            (Self::Groups(patterns), Ok(groups)) => {
                let mut globs = patterns.iter().map(|pattern| Glob::new(pattern));
                let is_member = globs.any(|glob| glob.matches_one_of(groups));
                (!is_member).then_some(Exclusion::NotInGroups)
            }
        }
    }

    /// Returns the representation used in requests, responses and events.
    pub fn to_json(&self) -> Value {
        match self {
            Self::Nobody => Value::Null,
            Self::Everyone => json!("everyone"),
            Self::Groups(patterns) => json!({ "groups": patterns }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Rejection,
        protected_resource::UpdateResource,
        testing::{client_samples::*, people_samples::*, world::*},
    };

    #[test]
    fn closing_a_resource_stops_requests_that_a_node_has_already_allowed() {
        let mut world = World::with_people();
        let (token, consent) =
            (by_holder(world.asserted_token(50, 1)), by_person(1, new_consent(1)));
        assert_eq!((world.rejection(&token), world.rejection(&consent)), (None, None));
        let allowed_people = Some(AllowedPeople::Groups(texts(&["finance"])));
        world.events(ALICE, UpdateResource { allowed_people, ..update_resource(1) }.into());
        assert_eq!(world.rejection(&token), Some(Rejection::Stale));
        assert!(matches!(world.rejection(&consent), Some(Rejection::Forbidden(_))));
    }
}
