//! Validates the strings in commands. Lengths are counted in characters, and names must not be
//! empty. Control characters (Unicode category Cc) are rejected, except for line breaks in
//! multi-line fields such as descriptions.
//!
//! The API validates requests first, and reports all invalid fields together. The checks are
//! repeated here so that the state stays valid no matter who proposes a command.

use super::Rejection;
use crate::{
    Target,
    characters::{is_control, trim},
    limits,
};

/// Builds a validation error for `field`. The message continues a sentence that starts with the
/// field name.
pub(super) fn invalid(field: &str, message: impl Into<String>) -> Rejection {
    Rejection::Invalid((field.to_owned(), message.into()))
}

/// Builds the validation error "`field` includes `scope`, which `problem`".
pub(super) fn invalid_scope(field: &str, scope: &str, problem: &str) -> Rejection {
    invalid(field, format!("includes {}, which {problem}", authrai_token::scope::shown(scope)))
}

fn check(field: &str, text: &str, max_chars: usize) -> Result<(), Rejection> {
    check_with(field, text, max_chars, is_control)
}

/// Validates multi-line text.
fn check_multiline(field: &str, text: &str, max_chars: usize) -> Result<(), Rejection> {
    check_with(field, text, max_chars, |c| is_control(c) && !matches!(c, '\n' | '\r'))
}

fn check_with(
    field: &str,
    text: &str,
    max_chars: usize,
    is_rejected: impl Fn(char) -> bool,
) -> Result<(), Rejection> {
    let chars = text.chars().count();
    if chars > max_chars {
        return Err(invalid(
            field,
            format!("has {chars} characters, but the limit is {max_chars}"),
        ));
    }
    if text.chars().any(is_rejected) {
        return Err(invalid(field, "contains a control character"));
    }
    Ok(())
}

/// Validates a non-blank single line of up to `max_chars` characters.
pub(super) fn filled(field: &str, text: &str, max_chars: usize) -> Result<(), Rejection> {
    if trim(text).is_empty() {
        return Err(invalid(field, "must not be empty"));
    }
    check(field, text, max_chars)
}

/// Validates a name or owner: non-blank, up to [`limits::NAME_MAX_CHARS`] characters.
pub(super) fn name(field: &str, text: &str) -> Result<(), Rejection> {
    filled(field, text, limits::NAME_MAX_CHARS)
}

/// Checks a description: up to [`limits::DESCRIPTION_MAX_CHARS`] characters.
pub(super) fn description(text: Option<&str>) -> Result<(), Rejection> {
    let max = limits::DESCRIPTION_MAX_CHARS;
    text.map_or(Ok(()), |text| check_multiline("description", text, max))
}

/// Validates a model, model provider or framework name: one line of up to
/// [`limits::DESCRIPTION_MAX_CHARS`] characters.
pub(super) fn model(field: &str, text: Option<&str>) -> Result<(), Rejection> {
    text.map_or(Ok(()), |text| check(field, text, limits::DESCRIPTION_MAX_CHARS))
}

/// Validates a token's intent: up to [`limits::INTENT_MAX_CHARS`] characters.
pub(super) fn intent(text: Option<&str>) -> Result<(), Rejection> {
    text.map_or(Ok(()), |text| check_multiline("intent", text, limits::INTENT_MAX_CHARS))
}

/// Validates a denial reason: up to [`limits::DESCRIPTION_MAX_CHARS`] characters, possibly
/// multi-line.
pub(super) fn reason(text: Option<&str>) -> Result<(), Rejection> {
    text.map_or(Ok(()), |text| check_multiline("reason", text, limits::DESCRIPTION_MAX_CHARS))
}

/// Validates an approver's comment, which has the limits of a [`reason`].
pub(super) fn comment(text: Option<&str>) -> Result<(), Rejection> {
    text.map_or(Ok(()), |text| check_multiline("comment", text, limits::DESCRIPTION_MAX_CHARS))
}

/// Validates a token's target: 1 to [`limits::TARGET_SERVICE_MAX_CHARS`] characters.
pub(super) fn target_service(target: &Target) -> Result<(), Rejection> {
    filled("target_service", target, limits::TARGET_SERVICE_MAX_CHARS)?;
    if !target.has_bounded_key() {
        return Err(invalid("target_service", "is too long when percent-encoded"));
    }
    Ok(())
}

/// Validates an agent metadata entry.
pub(super) fn metadata_entry(key: &str, value: &str) -> Result<(), Rejection> {
    filled("metadata", key, limits::METADATA_KEY_MAX_CHARS)?;
    check("metadata", value, limits::METADATA_VALUE_MAX_CHARS)
}

/// Validates a person's name and email address.
pub(super) fn person(full_name: Option<&str>, email: Option<&str>) -> Result<(), Rejection> {
    if let Some(full_name) = full_name {
        name("name", full_name)?;
    }
    if let Some(email) = email {
        filled("email", email, limits::EMAIL_MAX_CHARS)?;
    }
    Ok(())
}

/// Validates up to `max` strings of 1 to `max_chars` characters each.
pub(super) fn list<'a>(
    field: &str,
    texts: impl IntoIterator<Item = &'a String>,
    max: usize,
    max_chars: usize,
) -> Result<(), Rejection> {
    for (index, text) in texts.into_iter().enumerate() {
        if index >= max {
            return Err(invalid(field, format!("must have at most {max} entries")));
        }
        filled(field, text, max_chars)?;
    }
    Ok(())
}

/// Validates up to [`limits::GROUPS_MAX`] group names.
pub(super) fn groups<'a>(
    field: &str,
    names: impl IntoIterator<Item = &'a String>,
) -> Result<(), Rejection> {
    list(field, names, limits::GROUPS_MAX, limits::GROUP_MAX_CHARS)
}

/// Checks the last four characters of a secret.
pub(super) fn last_four(text: &str) -> Result<(), Rejection> {
    if text.len() == 4 && text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(());
    }
    Err(invalid("last_four", "must be four printable ASCII characters"))
}

/// Validates a rotation grace period: up to [`limits::ROTATION_GRACE_MAX_S`].
pub(super) fn grace(seconds: u64) -> Result<(), Rejection> {
    let max = limits::ROTATION_GRACE_MAX_S;
    if seconds > max {
        return Err(invalid("grace_seconds", format!("must be at most {max}")));
    }
    Ok(())
}

/// Checks a request id: up to [`limits::REQUEST_ID_MAX_BYTES`] bytes.
pub(super) fn request_id(text: &str) -> Result<(), Rejection> {
    let max = limits::REQUEST_ID_MAX_BYTES;
    if text.len() > max || text.chars().any(is_control) {
        let message = format!("must be at most {max} bytes without control characters");
        return Err(invalid("request_id", message));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn length_is_counted_in_characters_and_controls_are_rejected() {
        let limit = limits::NAME_MAX_CHARS;
        for valid in ["a", "é\u{202e}ש", &"é".repeat(limit)] {
            assert_eq!(name("name", valid), Ok(()), "{valid}");
        }
        for (text, message) in [
            ("", "must not be empty"),
            (" \u{2003}", "must not be empty"),
            ("a\nb", "contains a control character"),
            ("a\u{85}b", "contains a control character"),
            (&"é".repeat(limit + 1), "has 101 characters, but the limit is 100"),
        ] {
            assert_eq!(name("owner", text), Err(invalid("owner", message)), "{text:?}");
        }
    }

    #[test]
    fn every_kind_of_text_has_a_maximum_length() {
        let long = |chars: usize| "x".repeat(chars);
        let described = |text: &str| description(Some(text));
        assert!(described(&long(limits::DESCRIPTION_MAX_CHARS)).is_ok());
        assert!(described(&long(limits::DESCRIPTION_MAX_CHARS + 1)).is_err());
        assert!(described("").is_ok() && description(None).is_ok());
        assert!(intent(Some(&long(limits::INTENT_MAX_CHARS))).is_ok());
        assert!(intent(Some(&long(limits::INTENT_MAX_CHARS + 1))).is_err());
        assert!(model("m", Some(&long(limits::DESCRIPTION_MAX_CHARS))).is_ok());
        assert!(model("m", Some(&long(limits::DESCRIPTION_MAX_CHARS + 1))).is_err());
        assert!(target_service(&long(limits::TARGET_SERVICE_MAX_CHARS).into()).is_ok());
        assert!(target_service(&long(limits::TARGET_SERVICE_MAX_CHARS + 1).into()).is_err());
        assert!(target_service(&"".into()).is_err());
        assert!(metadata_entry(&long(limits::METADATA_KEY_MAX_CHARS), "").is_ok());
        assert!(metadata_entry(&long(limits::METADATA_KEY_MAX_CHARS + 1), "").is_err());
        assert!(metadata_entry("", "v").is_err());
        assert!(metadata_entry("k", &long(limits::METADATA_VALUE_MAX_CHARS + 1)).is_err());
        assert!(last_four("aZ9_").is_ok());
        assert!(last_four("aZ9").is_err() && last_four("éé").is_err());
        assert!(request_id("").is_ok());
        assert!(request_id(&long(limits::REQUEST_ID_MAX_BYTES + 1)).is_err());
    }

    #[test]
    fn only_descriptions_and_intents_can_have_several_lines() {
        for (text, in_lines) in [("a\nb\r\n", true), ("a\tb", false), ("a\u{85}b", false)] {
            assert_eq!(description(Some(text)).is_ok(), in_lines, "{text:?}");
            assert_eq!(intent(Some(text)).is_ok(), in_lines, "{text:?}");
            assert!(model("framework", Some(text)).is_err(), "{text:?}");
        }
    }
}
