//! Finds YAML that parses, but not as its author meant, and that would silently change a rule.

use serde_json::Value;
use serde_saphyr::granit_parser::Parser;

/// Returns the line of the first tag. YAML reads an unquoted condition such as `!call.arguments.dry`
/// as a tag, and drops it.
pub fn line_of_tag(text: &str) -> Option<usize> {
    if !text.contains('!') {
        return None;
    }

    let mut events = Parser::new_from_str(text).map_while(Result::ok);
    let (_, span) = events.find(|(event, _)| event.tag().is_some())?;
    Some(span.tag_start().unwrap_or(span.start).line())
}

/// Returns the path of the first key in a rule that has no value. It would count as omitted, so a
/// list whose items are commented out would match everything.
pub fn empty_rule_key(document: &Value) -> Option<String> {
    for (policy_index, policy) in items(&document["policies"]) {
        for (rule_index, rule) in items(&policy["rules"]) {
            if let Some(key) = empty_key(rule) {
                return Some(format!("policies[{policy_index}].rules[{rule_index}].{key}"));
            }
        }
    }
    None
}

fn items(list: &Value) -> impl Iterator<Item = (usize, &Value)> {
    list.as_array().into_iter().flatten().enumerate()
}

fn empty_key(object: &Value) -> Option<String> {
    object.as_object()?.iter().find_map(|(key, value)| {
        if value.is_null() {
            return Some(key.clone());
        }
        Some(format!("{key}.{}", empty_key(value)?))
    })
}

#[cfg(test)]
mod tests {
    use crate::remote::manual::configuration::source::Source;

    /// Parses a rule with these further lines, the first of which is line 5.
    fn error_of(lines: &str) -> Option<String> {
        let text = format!("policies:\n- name: p\n  rules:\n  - effect: deny\n    {lines}\n");
        Source::new("a".into(), text).documents().err().map(|failure| failure.message)
    }

    #[test]
    fn an_unquoted_negation_is_rejected_instead_of_dropped() {
        for condition in ["!a.b", "! a.b", "!a.b && c", "!a.startsWith('b')", "!has(a) || a"] {
            let error = error_of(&format!("condition: {condition}")).expect(condition);
            assert!(error.starts_with("a:5:") && error.contains("quotes"), "{condition}: {error}");
        }
        assert_eq!(error_of("condition: \"!a.b\""), None);
        assert_eq!(error_of("condition: a != 1 && !b"), None);
    }

    #[test]
    fn an_empty_key_in_a_rule_is_rejected_instead_of_omitted() {
        for (lines, key) in [
            ("scopes:\n    # - a", "scopes"),
            ("approvers:\n    groups: [dba]", "approvers"),
            ("approvers: {groups: }", "approvers.groups"),
        ] {
            let error = error_of(lines).expect(lines);
            assert!(error.contains(&format!("rules[0].{key} has no value")), "{error}");
        }
    }
}
