//! Tests of the validation of a resource's tools.

use serde_json::{Value, json};

use super::*;
use crate::{Rejection, Version, codec, limits};

fn refund() -> Tool {
    let body = json!({"properties": {"amount": {"type": "integer"}, "note": {"type": "string"}}});
    let schema = json!({"properties": {"body": body, "meta": {"type": "object"}, "a.b": {}}});
    Tool { signature: Signature::from_schema(&schema).ok(), ..Tool::new("refund", "pay") }
}

fn with_summary(summary: &str) -> Tool {
    Tool { summary: Some(summary.into()), ..refund() }
}

fn with_unit(path: &str) -> Tool {
    Tool { units: [(path.into(), "EUR/100".parse().unwrap())].into(), ..refund() }
}

fn with_audited(path: &str) -> Tool {
    Tool { audit_arguments: vec![path.into()], ..refund() }
}

#[test]
fn a_path_must_be_one_that_the_signature_admits() {
    for valid in [
        with_summary("{body.amount} {body} {meta.anything.at.all}"),
        with_unit("body.amount"),
        with_unit("meta.cents"),
        Tool { hidden: true, ..with_audited("gone") },
        Tool { signature: None, ..with_audited("gone") },
    ] {
        assert_eq!(tools::check(&[valid], Version::NEWEST, |_| true), Ok(()));
    }

    for (tool, field, expected) in [
        (with_summary("{bdoy.amount}"), "summary", "did you mean body.amount?"),
        (with_summary("{body.amount/100}"), "summary", "units: {body.amount: EUR/100}"),
        (with_unit("body.ammount"), "units", "did you mean body.amount?"),
        (with_unit("body.note"), "units", "has type string"),
        (with_audited("body.note.x"), "audit_arguments", "through body.note of type string"),
        (with_audited("body..note"), "audit_arguments", "is not a path"),
        (with_audited("a.b"), "audit_arguments", "dot within a name"),
    ] {
        let Err(Rejection::Invalid((blamed, message))) =
            tools::check(&[tool], Version::NEWEST, |_| true)
        else {
            panic!("accepted: {expected}");
        };
        assert_eq!(blamed, format!("tools[0].{field}"));
        assert!(message.contains(expected), "{message}");
    }
}

fn object_of(count: usize, property: &Value) -> Value {
    let properties: Value = (0..count).map(|n| (format!("name_{n}"), property.clone())).collect();
    json!({"properties": properties})
}

#[test]
fn a_list_that_is_too_large_loses_the_deepest_levels_of_its_largest_signatures() {
    let schema = object_of(8, &object_of(40, &json!({"type": "string"})));
    let signature = Signature::from_schema(&schema).ok();
    let mut list = vec![refund()];
    for index in 1..limits::TOOLS_MAX {
        list.push(Tool {
            signature: signature.clone(),
            ..Tool::new(format!("tool_{index}"), "pay")
        });
    }
    assert!(tools::check(&list, Version::NEWEST, |_| true).is_err());

    fit_signatures(&mut list);
    assert_eq!(tools::check(&list, Version::NEWEST, |_| true), Ok(()));
    assert_eq!(codec::decode_proposed(&codec::encode(&list)).as_ref(), Ok(&list));
    assert_eq!(list[0], refund());
    for signature in list[1..].iter().flat_map(|tool| &tool.signature) {
        assert!(signature.check_names(&json!({"other": 1})).is_err());
        assert_eq!(signature.check_names(&json!({"name_7": {"name_39": "x"}})), Ok(()));
    }
}
