//! Rewrites an upstream's URLs in `Location` and `Link`, so that clients follow them through the
//! gateway.

use url::Url;

/// Pagination link relations (RFC 8288).
const PAGES: [&str; 5] = ["next", "prev", "previous", "first", "last"];

/// Maps URLs in the response to one request.
pub struct Links<'a> {
    /// The upstream's base URL.
    pub base: &'a Url,
    /// The URL that was requested from the upstream.
    pub requested: &'a Url,
    /// The gateway's URL for `base`.
    pub public: &'a str,
}

impl Links<'_> {
    /// Rewrites a URL. Returns `None` if it is invalid, or on the upstream but outside its base.
    pub fn location(&self, reference: &str) -> Option<String> {
        let url = self.requested.join(reference).ok()?;
        if url.origin() != self.base.origin() {
            return Some(url.into());
        }
        Some(self.public_url(self.relative_path(&url)?, &url))
    }

    /// Returns whether a URL's origin differs from the upstream's.
    pub fn is_foreign(&self, reference: &str) -> bool {
        self.requested.join(reference).is_ok_and(|url| url.origin() != self.base.origin())
    }

    /// Rewrites a `Link` header, dropping any link that [`Links::location`] rejects.
    ///
    /// A pagination link is rewritten to use the original request's path in two cases: if its own
    /// path is not a listed operation, or if it points to another origin, where clients would send
    /// their token. GitHub, for example, links from `/repos/acme/web/issues` to
    /// `/repositories/1/issues?page=2`.
    pub fn link(&self, header: &str, is_listed: impl Fn(&str) -> bool) -> Option<String> {
        let links: Vec<_> = header
            .split('<')
            .skip(1)
            .filter_map(|link| self.rewrite_link(link, &is_listed))
            .collect();
        (!links.is_empty()).then(|| links.join(", "))
    }

    /// Rewrites one link, given without its leading `<`.
    fn rewrite_link(&self, link: &str, is_listed: impl Fn(&str) -> bool) -> Option<String> {
        let (reference, parameters) = link.split_once('>')?;
        let mut words = parameters.split(|c: char| !c.is_ascii_alphabetic());
        let is_page = words.any(|word| PAGES.contains(&word.to_ascii_lowercase().as_str()));

        let url = self.requested.join(reference).ok()?;
        let is_same_origin = url.origin() == self.base.origin();
        let path = if is_same_origin { self.relative_path(&url) } else { None };
        let target = if is_page && !path.is_some_and(is_listed) {
            self.public_url(self.relative_path(self.requested)?, &url)
        } else if self.is_foreign(reference) && reference.contains(';') {
            // Some clients read parameters from the first semicolon on, even within the URL.
            return None;
        } else {
            self.location(reference)?
        };

        Some(format!("<{target}>{}", plain_parameters(parameters)))
    }

    fn relative_path<'a>(&self, url: &'a Url) -> Option<&'a str> {
        url.path()
            .strip_prefix(self.base.path().trim_end_matches('/'))
            .filter(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Builds the caller-facing URL. Omits the base URL's query, which the gateway adds to each
    /// request itself.
    fn public_url(&self, path: &str, with_query_of: &Url) -> String {
        let base_pairs: Vec<_> = raw_pairs(self.base).collect();
        let pairs: Vec<_> =
            raw_pairs(with_query_of).filter(|pair| !base_pairs.contains(pair)).collect();
        let query = pairs.join("&");

        let mut url = format!("{}{path}", self.public);
        if !query.is_empty() {
            url.push('?');
            url.push_str(&query);
        }
        if let Some(fragment) = with_query_of.fragment() {
            url.push('#');
            url.push_str(fragment);
        }
        url
    }
}

/// Splits a URL's query into `name=value` pairs without decoding them.
fn raw_pairs(url: &Url) -> impl Iterator<Item = &str> {
    url.query().unwrap_or_default().split('&')
}

/// Drops ambiguous parameters. An escape, an unclosed quote or a quoted delimiter could hide a
/// relation from the gateway, or attach it to another URL.
fn plain_parameters(parameters: &str) -> String {
    let mut kept = String::new();
    for parameter in parameters.trim_end_matches([',', ' ']).split(';').skip(1).map(str::trim) {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        let unquoted = value.trim().strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        let is_ambiguous = [name, unquoted.unwrap_or(value)]
            .iter()
            .any(|text| text.contains(['"', '\\', ',', '>']));

        if !name.is_empty() && !is_ambiguous {
            kept.push_str("; ");
            kept.push_str(parameter);
        }
    }

    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_lead_through_the_gateway_or_nowhere() {
        let base = "https://up.example/v1?key=k".parse().unwrap();
        let requested = "https://up.example/v1/items?page=1".parse().unwrap();
        let links = Links { base: &base, requested: &requested, public: "https://gw/up" };
        for (reference, expected) in [
            ("https://UP.example:443/v1/a?b=1&key=k", Some("https://gw/up/a?b=1")),
            ("7", Some("https://gw/up/7")),
            ("/v10/a", None),
            ("/v1/../admin", None),
            ("https://cdn.example/v1/a", Some("https://cdn.example/v1/a")),
        ] {
            assert_eq!(links.location(reference).as_deref(), expected, "{reference}");
        }
        let header = r#"</v1/by-id/1?page=2>; rel="next", </admin>; rel=x, </v1/a>; rel="help""#;
        let expected = r#"<https://gw/up/items?page=2>; rel="next", <https://gw/up/a>; rel="help""#;
        assert_eq!(links.link(header, |_| false).unwrap(), expected);
    }
}
