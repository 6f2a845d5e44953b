//! Random domain commands. They use few names so that organizations compete for them, and most
//! lookups are current.

use authrai_core::{dns_domain::*, id::*, *};
use proptest::{collection::vec, prelude::*};

use super::commands::text;

/// Adapts a lookup to the state: an existing domain, usually at its current epoch. A lookup that
/// found TXT records also finds the expected one.
pub(super) fn fit_to_state(state: &State, check: &mut RecordDomainCheck) {
    let count = state.domains.len().max(1);
    let index = usize::from(check.id[15]) % count;
    let Some(chosen) = state.domains.values().nth(index) else { return };
    check.domain = chosen.id;
    check.challenge = chosen.challenge;
    check.epoch += chosen.epoch;
    if let TxtLookup::Texts(texts) = &mut check.seen {
        texts.push(chosen.txt_value());
    }
}

pub(super) fn domains() -> impl Strategy<Value = Action> {
    let id = || (1u128..6).prop_map(DomainId::from_ulid);
    let name = || {
        prop_oneof![
            9 => "[ab]\\.example",
            1 => text(),
        ]
    };
    let seen = || {
        prop_oneof![
            6 => Just(TxtLookup::Texts(Vec::new())),
            1 => vec(text(), 0..10).prop_map(TxtLookup::Texts),
            1 => Just(TxtLookup::NoTexts),
            3 => Just(TxtLookup::NoName),
        ]
    };
    let lookup = (any::<[u8; 16]>(), prop_oneof![9 => Just(0), 1 => 1u64..3], seen());
    prop_oneof![
        4 => (id(), name(), 0u8..4).prop_map(|(id, name, challenge)| {
            Action::CreateDomain(CreateDomain { id, name, challenge: [challenge; 32] })
        }),
        8 => lookup.prop_map(|(id, epoch, seen)| {
            let (domain, challenge) = (DomainId::from_ulid(0), [0; 32]);
            Action::RecordDomainCheck(RecordDomainCheck { id, domain, challenge, epoch, seen })
        }),
        1 => id().prop_map(|id| DeleteDomain(id).into()),
    ]
}
