//! Finds a request's token. Stock clients send it the way they would send the upstream's own key.

use std::borrow::Cow;

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use base64::{Engine, engine::general_purpose::STANDARD};

/// Where well-known clients put their key, if not in `Authorization`.
pub const KEY_HEADERS: [&str; 7] = [
    "api-key",
    "apikey",
    "private-token",
    "x-api-key",
    "x-auth-token",
    "x-goog-api-key",
    "x-vault-token",
];

/// Why a request has no usable token.
#[derive(Debug, PartialEq, Eq)]
pub enum NoToken {
    Missing,
    Ambiguous,
}

/// Returns the token in `Authorization` or `secret_header`, or else in one of [`KEY_HEADERS`].
pub fn find<'a>(
    headers: &'a HeaderMap,
    secret_header: &HeaderName,
) -> Result<Cow<'a, str>, NoToken> {
    let expected = [&header::AUTHORIZATION, secret_header];
    match sole_token(expected.into_iter().flat_map(|name| headers.get_all(name))) {
        Err(NoToken::Missing) => {
            sole_token(KEY_HEADERS.into_iter().flat_map(|name| headers.get_all(name)))
        }
        result => result,
    }
}

fn sole_token<'a>(
    mut values: impl Iterator<Item = &'a HeaderValue>,
) -> Result<Cow<'a, str>, NoToken> {
    let first = values.next().ok_or(NoToken::Missing)?;
    let token = extract_key(first).ok_or(NoToken::Ambiguous)?;
    if values.any(|other| other != first && extract_key(other).as_ref() != Some(&token)) {
        return Err(NoToken::Ambiguous);
    }
    Ok(token)
}

/// Returns the key in a header's value, after any scheme.
pub fn extract_key(value: &HeaderValue) -> Option<Cow<'_, str>> {
    // `to_str` would check a long token one byte at a time.
    let text = str::from_utf8(value.as_bytes()).ok().filter(|text| text.is_ascii())?;
    let Some((scheme, key)) = text.split_once(' ') else { return Some(text.into()) };
    let key = key.trim_start();

    if !scheme.eq_ignore_ascii_case("bearer")
        && let Some(key) = in_basic_credentials(key)
    {
        return Some(key.into());
    }
    // Rails applications, such as PagerDuty, use `Token token="KEY"`.
    Some(key.strip_prefix("token=").map_or(key, |quoted| quoted.trim_matches('"')).into())
}

/// Decodes `user:password` (RFC 7617). Some APIs take the key as the user, with a dummy password.
fn in_basic_credentials(base64: &str) -> Option<String> {
    let decoded = String::from_utf8(STANDARD.decode(base64).ok()?).ok()?;
    let (user, password) = decoded.split_once(':')?;

    let is_user = authrai_token::Prefix::split(password).is_none() && user.len() > password.len();
    Some(if is_user { user } else { password }.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(pairs: &[(&'static str, &str)]) -> Result<String, NoToken> {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(*name, value.parse().unwrap());
        }
        find(&headers, &HeaderName::from_static("x-own")).map(Cow::into_owned)
    }

    #[test]
    fn the_token_is_found_wherever_clients_put_their_key() {
        let basic = |pair| format!("Basic {}", STANDARD.encode(pair));
        for header in [
            ("authorization", "token rai_live_x"),
            ("authorization", r#"Token token="rai_live_x""#),
            ("authorization", &basic("someone@example.com:rai_live_x")),
            ("authorization", &basic("rai_live_x:")),
            ("authorization", &basic("rai_live_x:X")),
            ("private-token", "rai_live_x"),
            ("x-own", "rai_live_x"),
        ] {
            assert_eq!(found(&[header]).as_deref(), Ok("rai_live_x"), "{header:?}");
        }
        assert_eq!(
            found(&[("authorization", "Bearer a"), ("x-own", "b")]),
            Err(NoToken::Ambiguous)
        );
        assert_eq!(found(&[("cookie", "a")]), Err(NoToken::Missing));
    }
}
