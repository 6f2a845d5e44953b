//! Scopes: dot-separated names such as `db.read`. The last segment may be `*`.
//!
//! A name may contain any OAuth scope character (RFC 6749, section 3.3) except `.`, `,` and `*`, so
//! `repo/read` and `user@host` are valid. A trailing `*` matches one or more segments: `db.*`
//! covers `db.read` and `db.read.rows` but not `db`, and `*` covers every scope.

/// Maximum scope length.
pub const SCOPE_MAX_BYTES: usize = 128;

/// Whether `scope` is a valid scope.
pub fn is_valid(scope: &str) -> bool {
    let names = match scope.rsplit_once('.') {
        Some((names, "*")) => names,
        None if scope == "*" => return true,
        _ => scope,
    };
    scope.len() <= SCOPE_MAX_BYTES && names.split('.').all(is_name)
}

/// Quotes a scope, valid or not, for an error message. A value that looks like an accidentally
/// pasted credential is hidden instead.
pub fn shown(scope: &str) -> String {
    if scope.len() > SCOPE_MAX_BYTES || scope.contains("rai_") || scope.contains("whsec_") {
        return "(hidden)".into();
    }
    format!("'{}'", scope.escape_default())
}

fn is_name(segment: &str) -> bool {
    !segment.is_empty() && segment.chars().all(is_name_char)
}

/// Whether a name can contain `c`: visible ASCII except `"`, `\`, `.`, `,` and `*`.
pub fn is_name_char(c: char) -> bool {
    c.is_ascii_graphic() && !matches!(c, '"' | '\\' | '.' | ',' | '*')
}

/// Whether the scope `granted` includes everything that `required` includes.
pub fn covers(granted: &str, required: &str) -> bool {
    match granted.strip_suffix('*') {
        Some(stem) => required.strip_prefix(stem).is_some_and(|rest| !rest.is_empty()),
        None => granted == required,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_scope_consists_of_names_and_an_optional_star_at_the_end() {
        let longest = "a".repeat(SCOPE_MAX_BYTES);
        let with_star = format!("{}.*", "a".repeat(SCOPE_MAX_BYTES - 2));
        for good in ["a", "db.read", "db.*", "*", "a.b.c.*", "A-1_x:y.z", "0", &longest, &with_star]
        {
            assert!(is_valid(good), "{good}");
        }
        for good in ["repo/read", "https://www.googleapis.com/auth/drive", "user@host.*", "!~#[]"] {
            assert!(is_valid(good), "{good}");
        }
        let too_long = "a".repeat(SCOPE_MAX_BYTES + 1);
        let star_too_long = format!("{}.*", "a".repeat(SCOPE_MAX_BYTES - 1));
        let bad = [
            "", ".", "a.", ".a", "a..b", "a b", "*.a", "a.*.b", "a*", "a.b*", "**", "*.*", "a.**",
            ".*", "a,b", "a\"b", "a\\b", "é", "a\n", "a\0", "a\x7f", " a",
        ];
        for bad in bad.into_iter().chain([too_long.as_str(), &star_too_long]) {
            assert!(!is_valid(bad), "{bad:?}");
        }
    }

    #[test]
    fn an_error_names_a_scope_but_never_a_credential() {
        assert_eq!(shown("db..read\n"), r"'db..read\n'");
        for secret in ["Bearer rai_pk_live_x", "whsec_x", &"eyJ".repeat(50)] {
            assert_eq!(shown(secret), "(hidden)");
        }
    }

    #[test]
    fn a_star_covers_all_levels_below_it_and_nothing_else() {
        for (granted, required) in [
            ("db.read", "db.read"),
            ("db.*", "db.read"),
            ("db.*", "db.read.rows"),
            ("db.*", "db.*"),
            ("db.*", "db.read.*"),
            ("*", "db"),
            ("*", "db.*"),
            ("*", "*"),
        ] {
            assert!(covers(granted, required), "{granted} {required}");
        }
        for (granted, required) in [
            ("db.read", "db.write"),
            ("db.read", "db.read.rows"),
            ("db.read", "db.*"),
            ("db.read", "DB.read"),
            ("db.*", "db"),
            ("db.*", "dbx.read"),
            ("db.*", "*"),
            ("db.read.*", "db.*"),
            ("*", ""),
        ] {
            assert!(!covers(granted, required), "{granted} {required}");
        }
    }

    fn scope() -> impl Strategy<Value = String> {
        ("[ab](\\.[ab]){0,2}", any::<bool>())
            .prop_map(|(names, star)| if star { format!("{names}.*") } else { names })
    }

    proptest! {
        #[test]
        fn covering_is_a_partial_order_and_overlap_has_a_witness(
            a in scope(), b in scope(), c in scope()
        ) {
            prop_assert!(is_valid(&a));
            prop_assert!(covers(&a, &a));
            prop_assert!(!(covers(&a, &b) && covers(&b, &c)) || covers(&a, &c));
            prop_assert!(!(covers(&a, &b) && covers(&b, &a)) || a == b);
            if covers(&a, &c) && covers(&b, &c) {
                prop_assert!(covers(&a, &b) || covers(&b, &a));
            }
        }
    }
}
