//! Normalizes domain names.

use std::net::IpAddr;

use authrai_core::limits;
use idna::uts46::{AsciiDenyList, DnsLength, Hyphens, Uts46};

/// Returns the domain name in lowercase ASCII, without a trailing dot. Internationalized labels
/// become `xn--…` (UTS 46).
///
/// # Errors
///
/// The error completes the sentence "the domain …".
pub fn normalize(text: &str) -> Result<String, String> {
    const NO_ADDRESS: &str = "must be a domain name, not an IP address";

    // Bounds the cost of the Unicode conversion.
    if text.len() > limits::DOMAIN_TEXT_MAX_BYTES {
        return Err(too_long(text.len()));
    }
    if text.parse::<IpAddr>().is_ok() {
        return Err(NO_ADDRESS.to_owned());
    }
    if text.contains(['/', '@', ':']) {
        return Err("must be a bare domain name, such as acme.example, without a scheme, port or \
                    path"
            .to_owned());
    }
    if text.starts_with("*.") {
        return Err("must be one domain: a wildcard cannot be verified".to_owned());
    }

    let ascii = Uts46::new()
        .to_ascii(
            text.as_bytes(),
            AsciiDenyList::STD3,
            Hyphens::CheckFirstLast,
            DnsLength::VerifyAllowRootDot,
        )
        .map_err(|_| "must be a domain name, such as acme.example".to_owned())?;
    let name = ascii.strip_suffix('.').unwrap_or(&ascii);

    let last_label = name.rsplit('.').next().unwrap_or_default();
    if last_label.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(NO_ADDRESS.to_owned());
    }
    if !name.contains('.') {
        return Err("must have at least two labels, such as acme.example".to_owned());
    }
    if name.len() > limits::DOMAIN_NAME_MAX_BYTES {
        return Err(too_long(name.len()));
    }
    if is_public_suffix(name) {
        return Err(
            "must be a registered domain; this one is on the Public Suffix List, so anyone \
                    can register names under it"
                .to_owned(),
        );
    }

    Ok(name.to_owned())
}

/// Whether anyone can register names under `name`, which must be lowercase ASCII. The list may
/// change between builds, so stored data must not depend on the result.
fn is_public_suffix(name: &str) -> bool {
    psl::suffix(name.as_bytes())
        .is_some_and(|suffix| suffix.is_known() && suffix.as_bytes() == name.as_bytes())
}

fn too_long(bytes: usize) -> String {
    format!("must be at most {} bytes in ASCII; got {bytes}", limits::DOMAIN_NAME_MAX_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_names_normalize_to_one_form() {
        let longest =
            format!("{}.{}.{}.{}", "a".repeat(63), "b".repeat(63), "c".repeat(63), "d".repeat(42));
        assert_eq!(longest.len(), limits::DOMAIN_NAME_MAX_BYTES);
        for (text, name) in [
            ("acme.example", "acme.example"),
            ("ACME.Example", "acme.example"),
            ("acme.example.", "acme.example"),
            ("a.b.c.acme.example", "a.b.c.acme.example"),
            ("bücher.example", "xn--bcher-kva.example"),
            ("BÜCHER.example", "xn--bcher-kva.example"),
            ("xn--bcher-kva.example", "xn--bcher-kva.example"),
            ("bu\u{308}cher.example", "xn--bcher-kva.example"),
            ("acme。example", "acme.example"),
            ("ａｃｍｅ.example", "acme.example"),
            ("faß.example", "xn--fa-hia.example"),
            ("例え.テスト", "xn--r8jz45g.xn--zckzah"),
            ("r3---sn-x.example", "r3---sn-x.example"),
            ("1.2.3.4.example", "1.2.3.4.example"),
            ("3com.example", "3com.example"),
            // Registered under a public suffix, or an exception to a wildcard rule.
            ("acme.co.uk", "acme.co.uk"),
            ("www.ck", "www.ck"),
            ("acme.github.io", "acme.github.io"),
            ("食狮.公司.cn", "xn--85x722f.xn--55qx5d.cn"),
            (&longest, &longest),
        ] {
            assert_eq!(normalize(text).as_deref(), Ok(name), "{text}");
        }
    }

    #[test]
    fn invalid_domain_is_rejected_with_a_reason() {
        let label = format!("{}.example", "a".repeat(64));
        let long = format!("{0}.{0}.{0}.{1}", "a".repeat(63), "d".repeat(43));
        for (text, said) in [
            ("", "domain name"),
            (".", "domain name"),
            ("..", "domain name"),
            ("acme..example", "domain name"),
            (".acme.example", "domain name"),
            ("acme.example..", "domain name"),
            ("localhost", "two labels"),
            ("com.", "two labels"),
            ("*.acme.example", "wildcard"),
            ("a*.acme.example", "domain name"),
            ("_dmarc.acme.example", "domain name"),
            ("-acme.example", "domain name"),
            ("acme-.example", "domain name"),
            ("ac me.example", "domain name"),
            ("acme.example\n", "domain name"),
            ("acme\0.example", "domain name"),
            ("xn--a.example", "domain name"),
            ("xn--.example", "domain name"),
            ("https://acme.example/", "without a scheme"),
            ("acme.example/path", "without a scheme"),
            ("acme.example:443", "without a scheme"),
            ("me@acme.example", "without a scheme"),
            ("192.0.2.1", "IP address"),
            ("192.0.2.1.", "IP address"),
            ("1.2", "IP address"),
            ("acme.123", "IP address"),
            ("2001:db8::1", "IP address"),
            ("[2001:db8::1]", "without a scheme"),
            ("co.uk", "Public Suffix List"),
            ("CO.UK.", "Public Suffix List"),
            ("ｃｏ．ｕｋ", "Public Suffix List"),
            ("anything.ck", "Public Suffix List"),
            ("github.io", "Public Suffix List"),
            ("公司.cn", "Public Suffix List"),
            ("xn--55qx5d.cn", "Public Suffix List"),
            ("XN--55QX5D.cn", "Public Suffix List"),
            (&label, "domain name"),
            (&long, "at most 234 bytes"),
            (&"é".repeat(500_000), "at most 234 bytes"),
        ] {
            let message = normalize(text).expect_err(said);
            assert!(message.contains(said), "{said}: {message}");
        }
    }
}
