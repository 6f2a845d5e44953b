//! Checks the catalog against the events that the core emits, and each sentence against its shape.

use super::{
    shapes::{Type, presence},
    *,
};
use crate::Fact;

#[test]
fn every_emitted_event_has_one_entry() {
    let mut emitted = Fact::NAMES.concat();
    emitted.sort_unstable();
    emitted.dedup();
    assert_eq!(emitted, event_names());
}

#[test]
fn the_events_of_the_product_document_exist() {
    for name in [
        "token.issued",
        "token.denied",
        "token.revoked",
        "agent.created",
        "agent.revoked",
        "policy.created",
        "policy.deactivated",
        "billing.plan_upgraded",
    ] {
        assert!(event_type(name).is_some(), "{name}");
    }
    assert!(event_type("token.*").is_none() && event_type("*").is_none());
}

/// Returns the type at `path` within `kind`, and whether the value is always present.
fn below(kind: Type, path: &[&str]) -> Option<(Type, bool)> {
    let (kind, rest, is_sure) = match (kind, path) {
        (Type::Nullable(inner) | Type::Optional(inner), _) => (*inner, path, false),
        (_, []) => return Some((kind, true)),
        (Type::Record(shape), [name, rest @ ..]) => {
            let (_, kind, is_sure) = shape.members().into_iter().find(|it| it.0 == *name)?;
            (kind, rest, is_sure)
        }
        (Type::Changes(shape), [name, "from" | "to"]) => {
            (shape.members().into_iter().find(|it| it.0 == *name)?.1, &path[2..], false)
        }
        _ => return None,
    };
    below(kind, rest).map(|(kind, is_there)| (kind, is_there && is_sure))
}

/// Returns whether a placeholder always has a value. Panics if it does not match the event's
/// schema.
fn is_sure(event: &str, placeholder: &str) -> bool {
    let shape = event_type(event).expect("an entry").shape;
    let (path, form) = placeholder.split_once(':').unwrap_or((placeholder, ""));
    let found = match path.split('.').collect::<Vec<_>>().as_slice() {
        ["actor"] => Some((Type::Text, true)),
        ["data", rest @ ..] => below(Type::Record(shape), rest),
        _ => shape.subjects.iter().map(presence).find(|it| it.0 == path).map(|it| (it.1, it.2)),
    };
    let (kind, is_sure) = found.unwrap_or_else(|| panic!("{event} has no {path}"));
    let fits = match form.split(' ').next().unwrap_or_default() {
        "" => matches!(kind, Type::Text | Type::Integer | Type::List(Type::Text)),
        "code" | "words" => matches!(kind, Type::Text | Type::List(Type::Text)),
        "is" | "name" | "named" | "other" | "quote" => matches!(kind, Type::Text),
        "count" | "seconds" => matches!(kind, Type::Integer),
        "time" => matches!(kind, Type::Time),
        "fields" => matches!(kind, Type::Changes(_)),
        "pairs" => matches!(kind, Type::Object),
        other => other == "if",
    };
    assert!(fits, "{placeholder} of {event} is {kind:?}");
    is_sure && !matches!(form, "named" | "other")
}

#[test]
fn placeholders_match_the_schema_and_only_optional_parts_may_be_empty() {
    for EventType { name: event, sentence: Sentence { text, .. }, .. } in EVENT_TYPES {
        let brackets: String = text.matches(['[', ']']).collect();
        assert_eq!(brackets.replace("[]", ""), "", "{event}");
        for (nth, part) in text.split(['[', ']']).enumerate() {
            let is_optional = nth % 2 == 1;
            assert!(is_optional || !part.contains('|'), "{event}");
            for placeholder in part.split(['{', '}']).skip(1).step_by(2) {
                assert!(is_sure(event, placeholder) || is_optional, "{event}: {placeholder}");
            }
        }
    }
}
