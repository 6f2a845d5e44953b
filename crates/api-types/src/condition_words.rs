//! Puts simple conditions into words, for reviewers who do not read CEL.
//!
//! Only comparisons of an argument with a literal are recognized. They may be joined by `&&` and
//! `||`. Parentheses are not supported, so splitting at `||` and then at `&&` matches CEL's
//! operator precedence.

use authrai_core::protected_resource::Tool;

/// The comparison operators and their words. Longer ones come first, so `>=` is not read as `>`.
const OPERATORS: [(&str, &str); 6] = [
    (">=", "is at least"),
    ("<=", "is at most"),
    ("==", "is"),
    ("!=", "is not"),
    (">", "is above"),
    ("<", "is below"),
];

/// Returns `condition` in words, such as `cents is above 100.00 EUR`, in the units of `tool`.
/// Returns `None` if there is no exact translation. The result is not escaped.
pub(crate) fn in_words(condition: &str, tool: Option<&Tool>) -> Option<String> {
    let mut alternatives = Vec::new();
    for alternative in condition.split("||") {
        let parts: Option<Vec<_>> =
            alternative.split("&&").map(|part| comparison(part, tool)).collect();
        alternatives.push(parts?.join(" and "));
    }

    let separator = if condition.contains("&&") { ", or " } else { " or " };
    Some(alternatives.join(separator))
}

fn comparison(code: &str, tool: Option<&Tool>) -> Option<String> {
    let rest = code.trim().strip_prefix("call.arguments.")?;
    let (path, rest) = rest.split_at(rest.find(|c| !is_in_path(c))?);

    let rest = rest.trim_start();
    let (operator, words) = OPERATORS.into_iter().find(|(symbol, _)| rest.starts_with(symbol))?;
    let literal = rest[operator.len()..].trim_start();

    match (operator, literal) {
        ("==", "null") => Some(format!("{path} is omitted")),
        ("!=", "null") => Some(format!("{path} is given")),
        ("==" | "!=", "true" | "false") => Some(format!("{path} {words} {literal}")),
        _ if is_decimal(literal) => {
            let unit = tool.and_then(|tool| tool.units.get(path));
            let amount = unit.map_or_else(|| literal.to_owned(), |unit| unit.format(literal));
            Some(format!("{path} {words} {amount}"))
        }
        ("==" | "!=", _) => Some(format!("{path} {words} \"{}\"", plain_string(literal)?)),
        _ => None,
    }
}

const fn is_in_path(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '.'
}

fn is_decimal(literal: &str) -> bool {
    let unsigned = literal.strip_prefix('-').unwrap_or(literal);
    let mut parts = unsigned.splitn(2, '.');
    parts.all(|digits| !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Returns the contents of a string literal that has no quotes or escapes inside.
fn plain_string(literal: &str) -> Option<&str> {
    let quote = literal.chars().next().filter(|c| matches!(c, '\'' | '"'))?;
    let text = literal[1..].strip_suffix(quote)?;
    (!text.contains(['\'', '"', '\\', '\n'])).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(condition: &str) -> Option<String> {
        let mut tool = Tool::new("refund", "pay");
        tool.units.insert("fee.cents".into(), "EUR/100".parse().expect("a unit"));
        in_words(&condition.replace('$', "call.arguments."), Some(&tool))
    }

    #[test]
    fn comparisons_read_as_words_in_the_tools_units() {
        for (condition, expected) in [
            ("$fee.cents > 10000", "fee.cents is above 100.00 EUR"),
            ("$fee.cents<=-5", "fee.cents is at most -0.05 EUR"),
            ("$rate >= 0.5 &&\n $urgent == true", "rate is at least 0.5 and urgent is true"),
            ("$to == null || $to != 'a > b'", "to is omitted or to is not \"a > b\""),
            ("$a < 1 || $b != null && $b == \"\"", "a is below 1, or b is given and b is \"\""),
        ] {
            assert_eq!(words(condition).as_deref(), Some(expected));
        }
    }

    #[test]
    fn a_condition_that_words_would_misstate_has_none() {
        for condition in [
            "($a > 1 || $b > 1) && $c > 1",
            "!($a > 1)",
            "$a > 1 ? true : $b > 1",
            "$a > 1 + 1",
            "$a - 1 > 1",
            "$a > $b",
            "$a > 1e3",
            "$a > 0x10",
            "$a > 'b'",
            "$a.size() > 1",
            "$a == 'x' + 'y'",
            "$a == '\\x41'",
            "$a == 'x || $b == ' + 'y'",
            "$a == \"x || $b == 'y' || $c == \"",
            "$a > 1 // || $b > 1",
            "$a",
            "agent.name == 'a'",
        ] {
            assert_eq!(words(condition), None, "{condition}");
        }
    }
}
