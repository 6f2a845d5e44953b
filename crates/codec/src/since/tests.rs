//! Tests that two releases agree on every item that both can represent.

use super::*;
use crate::{
    Codec, CodecError, encode, encoded_len, stored_enum, stored_record, stored_tags, version_of,
};

const OLD: Codec<4096> = Codec { newest: Version(1), max_bytes: 256 };
const NEW: Codec<4096> = Codec { newest: Version(3), max_bytes: 256 };

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct OldAgent {
    id: u8,
    epoch: u8,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct NewAgent {
    id: u8,
    team: Since<2, Option<Team>>,
    epoch: u8,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Team {
    id: u8,
    is_external: Since<3, bool>,
}

fn agent(team: Option<Team>) -> NewAgent {
    NewAgent { id: 7, team: Since::new(team), epoch: 9 }
}

fn team(is_external: bool) -> Option<Team> {
    Some(Team { id: 8, is_external: Since::new(is_external) })
}

#[test]
fn an_unused_field_changes_neither_bytes_nor_length() {
    let old = vec![OldAgent { id: 7, epoch: 9 }];
    let new = vec![agent(None)];
    let bytes = encode(&old);

    assert_eq!(encode(&new), bytes);
    assert_eq!(encoded_len(&new), bytes.len());
    assert_eq!(NEW.decode(&bytes), Ok(new));
}

#[test]
fn an_item_has_the_oldest_version_that_can_represent_it() {
    for (agents, bytes) in [
        ([agent(None), agent(None)], &[1, 7, 9, 7, 9][..]),
        ([agent(None), agent(team(false))], &[2, 7, 0, 9, 7, 1, 8, 9]),
        ([agent(team(true)), agent(None)], &[3, 7, 1, 8, 1, 9, 7, 0, 9]),
    ] {
        assert_eq!(encode(&agents), bytes);
        assert_eq!(encoded_len(&agents), bytes.len());
        assert_eq!(version_of(&agents), Version::of_encoded(bytes));
        assert_eq!(NEW.decode(bytes), Ok(agents));
    }
}

#[test]
fn an_older_release_rejects_a_used_field_instead_of_misreading_it() {
    let bytes = encode(&agent(team(false)));
    assert_eq!(OLD.decode::<OldAgent>(&bytes), Err(CodecError::Version { found: 2, supported: 1 }));
}

#[test]
fn a_node_supplies_a_field_only_once_its_version_is_active() {
    let values = [1, 2, 3].map(|active| *Since::<2, u8>::if_active(Version(active), 5));
    assert_eq!(values, [0, 5, 5]);
}

stored_enum! {
    #[derive(Debug, PartialEq)]
    enum Tagged {
        1 => Old,
        5 (since 2) => New,
    }
}

stored_tags! {
    enum Tag {
        1 => Old = "old",
        5 (since 2) => New = "new",
    }
}

stored_record! {
    #[derive(Debug, Clone, PartialEq)]
    enum Flat
    record { index: u8 }
    {
        1 => Old,
        5 (since 2) => New(index: u8),
    }
}

#[test]
fn an_item_cannot_claim_an_older_version_than_its_contents() {
    fn check<T>(old: &T, new: T)
    where
        T: Serialize + serde::de::DeserializeOwned + PartialEq + std::fmt::Debug,
    {
        assert_eq!(version_of(old), Version(1));
        let mut bytes = encode(&new);
        assert_eq!(bytes[0], 2);
        assert_eq!(NEW.decode(&bytes), Ok(new));

        bytes[0] = 1;
        assert!(matches!(NEW.decode::<T>(&bytes), Err(CodecError::Malformed(_))));
    }

    check(&Tagged::Old, Tagged::New);
    check(&Tag::Old, Tag::New);
    check(&Flat::Old, Flat::New(4));
    check(&Version(1), Version(2));
    assert_eq!(Tag::ALL.map(Tag::as_str), ["old", "new"]);
}

/// Encodes another item while it is being decoded, as a policy's rules do to measure themselves.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "u8")]
struct Measured(u8);

impl From<u8> for Measured {
    fn from(number: u8) -> Self {
        assert_eq!(version_of(&team(true)), Version(3));
        Self(number)
    }
}

#[test]
fn a_nested_item_does_not_affect_the_enclosing_one() {
    let item = (Measured(1), agent(team(false)));
    assert_eq!(NEW.decode(&encode(&item)), Ok(item));
}
