//! Parses a `scope` parameter or claim (RFC 6749, section 3.3), and narrows it to an allowed set.

use std::collections::BTreeSet;

use authrai_token::scope;

use crate::limits::NAMED_SCOPES_MAX;

/// Splits a space-separated scope list, removing duplicates and preserving order.
///
/// # Errors
///
/// Fails if there are more than [`NAMED_SCOPES_MAX`] scopes. The error completes the sentence
/// "scope …".
pub fn read_scope_list(text: &str) -> Result<Vec<String>, String> {
    let scopes = text.split_ascii_whitespace();
    if scopes.clone().nth(NAMED_SCOPES_MAX).is_some() {
        return Err(format!("may list at most {NAMED_SCOPES_MAX} scopes"));
    }

    let mut seen = BTreeSet::new();
    Ok(scopes.filter(|scope| seen.insert(*scope)).map(str::to_owned).collect())
}

/// Returns the requested scopes that fall within `bound`. A broader wildcard is replaced by the
/// scopes in `bound` that it covers.
pub fn within(requested: &[String], bound: &[String]) -> Vec<String> {
    let mut scopes = Vec::new();
    let mut seen = BTreeSet::new();

    for request in requested {
        if bound.iter().any(|allowed| scope::covers(allowed, request)) {
            if seen.insert(request) {
                scopes.push(request.clone());
            }
            continue;
        }
        for allowed in bound {
            if scope::covers(request, allowed) && seen.insert(allowed) {
                scopes.push(allowed.clone());
            }
        }
    }

    scopes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scope_list_is_bounded_and_deduplicated() {
        assert_eq!(read_scope_list(" b a  b").unwrap(), ["b", "a"]);
        assert!(read_scope_list(&"a ".repeat(NAMED_SCOPES_MAX)).is_ok());
        assert!(read_scope_list(&"a ".repeat(NAMED_SCOPES_MAX + 1)).is_err());
    }

    #[test]
    fn scopes_beyond_a_bound_are_left_out_and_wildcards_are_replaced() {
        let list = |text: &str| -> Vec<String> { text.split(' ').map(str::to_owned).collect() };
        for (requested, bound, expected) in [
            ("a b", "a c", "a"),
            ("db.*", "db.read db.write mail", "db.read db.write"),
            ("db.read db.*", "db.read db.write", "db.read db.write"),
            ("db.read", "db.*", "db.read"),
            ("*", "db.* mail", "db.* mail"),
        ] {
            assert_eq!(within(&list(requested), &list(bound)), list(expected), "{requested}");
        }
        assert_eq!(within(&list("a"), &list("b")), [""; 0]);
    }
}
