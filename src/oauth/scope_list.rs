//! The value of a `scope` parameter or claim (RFC 6749, section 3.3). This module must not know the
//! syntax of one scope.

use std::collections::BTreeSet;

use crate::limits::oauth::NAMED_SCOPES_MAX;

/// Returns each scope of a list with spaces once, in the order of the list.
///
/// # Errors
///
/// If the list has more than [`NAMED_SCOPES_MAX`] scopes. The message follows the word "scope".
pub fn read_scope_list(text: &str) -> Result<Vec<String>, String> {
    let scopes = text.split_ascii_whitespace();
    if scopes.clone().nth(NAMED_SCOPES_MAX).is_some() {
        return Err(format!("can name {NAMED_SCOPES_MAX} scopes at most"));
    }
    let mut seen = BTreeSet::new();
    Ok(scopes.filter(|one| seen.insert(*one)).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_limited_and_loses_its_repetitions() {
        assert_eq!(read_scope_list(" b a  b").unwrap(), ["b", "a"]);
        assert!(read_scope_list(&"a ".repeat(NAMED_SCOPES_MAX)).is_ok());
        assert!(read_scope_list(&"a ".repeat(NAMED_SCOPES_MAX + 1)).is_err());
    }
}
