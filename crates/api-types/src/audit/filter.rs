//! Parses audit log filters. Errors suggest what the caller probably meant.

use std::collections::BTreeSet;

use authrai_api_base::objects::is_id;
use authrai_call::check_tool_name;
use authrai_core::limits::REQUEST_ID_MAX_BYTES;
use authrai_text::spelling::nearest;
use authrai_token::scope;

use crate::schema::HISTORY_PREFIXES;

/// Expands a list such as `token.denied,policy.*` to distinct event names.
pub(super) fn event_names(list: &str) -> Result<Vec<&'static str>, String> {
    let patterns: BTreeSet<_> = list.split(',').map(str::trim).collect();

    let mut names = BTreeSet::new();
    for pattern in patterns {
        let mut matches = matching_events(pattern).peekable();
        if matches.peek().is_none() {
            return Err(unknown_event_error(pattern));
        }
        names.extend(matches);
    }
    Ok(names.into_iter().collect())
}

fn matching_events(pattern: &str) -> impl Iterator<Item = &'static str> {
    authrai_core::event_names().iter().copied().filter(move |name| {
        match pattern.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => *name == pattern,
        }
    })
}

/// Returns the error for a pattern that matches no event.
fn unknown_event_error(pattern: &str) -> String {
    let wildcards: BTreeSet<_> = authrai_core::event_names()
        .iter()
        .filter_map(|name| name.split('.').next())
        .map(|noun| format!("{noun}.*"))
        .collect();
    let shown =
        authrai_text::untrusted::shortened(pattern, authrai_core::limits::EVENT_NAME_MAX_BYTES);

    let mut known: Vec<&str> = authrai_core::event_names().to_vec();
    known.extend(wildcards.iter().map(String::as_str));
    if let Some(name) = nearest(pattern, known) {
        return format!("has the unknown name {shown:?}; did you mean {name}?");
    }

    let valid: Vec<_> = wildcards.into_iter().collect();
    format!("has the unknown name {shown:?}; valid names are {}", valid.join(", "))
}

/// Validates the ID of an object that has a history.
pub(super) fn history_id(text: &str) -> Result<String, String> {
    if !is_id(text) || text.starts_with("evt_") {
        return Err(format!(
            "must be an ID that starts with one of {}_; use GET /v1/search to look up an ID by \
             name",
            HISTORY_PREFIXES.join("_, ")
        ));
    }
    Ok(text.to_owned())
}

pub fn one_scope(text: &str) -> Result<String, String> {
    if !scope::is_valid(text) {
        return Err("must be one scope, such as db.read or db.*".to_owned());
    }
    Ok(text.to_owned())
}

pub fn one_tool(text: &str) -> Result<String, String> {
    check_tool_name(text)?;
    Ok(text.to_owned())
}

pub(super) fn request_id(text: &str) -> Result<String, String> {
    let is_valid = (1..=REQUEST_ID_MAX_BYTES).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_graphic());
    if !is_valid {
        return Err(format!(
            "must be an X-Request-Id: 1 to {REQUEST_ID_MAX_BYTES} visible ASCII characters"
        ));
    }
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_names_and_prefixes_names_each_event_once() {
        let names = event_names("token.denied, resource.*,resource.created").unwrap();
        assert_eq!(
            names,
            ["resource.created", "resource.deleted", "resource.updated", "token.denied"]
        );
    }

    #[test]
    fn unknown_names_get_a_suggestion() {
        for (given, meant) in [
            ("token.isued", "token.issued"),
            ("Token.Issued", "token.issued"),
            ("token_issued", "token.issued"),
            ("agent.created,tokens.revoked", "token.revoked"),
            ("key.deleted", "api_key.deleted"),
            ("policy", "policy.*"),
            ("policies.*", "policy.*"),
        ] {
            let error = event_names(given).unwrap_err();
            assert!(error.ends_with(&format!("did you mean {meant}?")), "{given}: {error}");
        }
        for hopeless in ["", "zzz", "denied", "token.issued,"] {
            assert!(event_names(hopeless).unwrap_err().contains("valid names are agent.*, "));
        }
    }
}
