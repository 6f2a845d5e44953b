//! Parses audit log filters. Errors suggest what the caller probably meant.

use std::collections::BTreeSet;

use authrai_core::limits::REQUEST_ID_MAX_BYTES;
use authrai_http::objects::is_id;
use authrai_sys::spelling::{nearest, nearest_in_parts};
use authrai_token::{call::check_tool_name, scope};

use crate::schema::HISTORY_PREFIXES;

/// Expands a list such as `token.denied,policy.*` to distinct event names.
pub(super) fn event_names(list: &str) -> Result<Vec<&'static str>, String> {
    let mut names = BTreeSet::new();
    for pattern in BTreeSet::from_iter(list.split(',').map(str::trim)) {
        let mut found = matching(pattern).peekable();
        found.peek().ok_or_else(|| unknown(pattern))?;
        names.extend(found);
    }
    Ok(names.into_iter().collect())
}

fn matching(pattern: &str) -> impl Iterator<Item = &'static str> {
    authrai_core::event_names().iter().copied().filter(move |name| {
        pattern.strip_suffix('*').map_or(*name == pattern, |start| name.starts_with(start))
    })
}

fn unknown(pattern: &str) -> String {
    let names = authrai_core::event_names().iter().copied();
    let nouns = names.clone().filter_map(|name| name.split('.').next());
    let nouns = BTreeSet::from_iter(nouns.map(|noun| format!("{noun}.*")));
    let word = pattern.trim_end_matches(['.', '*']).to_lowercase();
    let with_verb = names.clone().filter(|name| name.split('.').nth(1) == Some(word.as_str()));
    let mut meant: Vec<&str> = with_verb.collect();
    if meant.is_empty() {
        let noun = || nearest(&format!("{word}.*"), nouns.iter().map(String::as_str));
        let is_close = |noun: &str| noun.len() + 2 >= word.len() && noun.len() <= word.len() + 3;
        let is_noun = !word.contains('.') && noun().is_some_and(is_close);
        meant = match is_noun {
            true => Vec::from_iter(noun()),
            false => nearest_in_parts(&word, authrai_core::event_names()),
        };
    }
    let shown =
        authrai_sys::untrusted::shortened(pattern, authrai_core::limits::EVENT_NAME_MAX_BYTES);
    match meant.is_empty() {
        true => {
            format!(
                "has the unknown name {shown:?}; valid names are {}",
                Vec::from_iter(nouns).join(", ")
            )
        }
        false => format!("has the unknown name {shown:?}; did you mean {}?", meant.join(" or ")),
    }
}

/// Validates the ID of an object that has a history.
pub(super) fn history_id(text: &str) -> Result<String, String> {
    match is_id(text) && !text.starts_with("evt_") {
        true => Ok(text.to_owned()),
        false => Err(format!(
            "must be an ID that starts with one of {}_; use GET /v1/search to look up an ID by \
             name",
            HISTORY_PREFIXES.join("_, ")
        )),
    }
}

pub fn one_scope(text: &str) -> Result<String, String> {
    let scope = scope::is_valid(text).then(|| text.to_owned());
    scope.ok_or_else(|| "must be one scope, such as db.read or db.*".to_owned())
}

pub fn one_tool(text: &str) -> Result<String, String> {
    check_tool_name(text).map(|()| text.to_owned())
}

pub fn request_id(text: &str) -> Result<String, String> {
    let is_valid = (1..=REQUEST_ID_MAX_BYTES).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_graphic());
    is_valid.then(|| text.to_owned()).ok_or_else(|| {
        format!("must be an X-Request-Id: 1 to {REQUEST_ID_MAX_BYTES} visible ASCII characters")
    })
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
            ("resource.registered", "resource.created or resource.deleted or resource.updated"),
            ("policy", "policy.*"),
            ("policies.*", "policy.*"),
            ("denied", "approval.denied or call.denied or token.denied"),
        ] {
            let error = event_names(given).unwrap_err();
            assert!(error.ends_with(&format!("did you mean {meant}?")), "{given}: {error}");
        }
        for hopeless in ["", "zzz", "token.issued,"] {
            assert!(event_names(hopeless).unwrap_err().contains("valid names are agent.*, "));
        }
    }
}
