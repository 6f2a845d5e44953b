//! Suggests CEL equivalents for Python, JavaScript and SQL syntax.

use super::fields::Stage;

/// Returns the likely fix for a condition that does not parse. `error` is the parser's message,
/// which is all that the `cel` crate reports about the cause.
pub fn for_syntax(text: &str, error: &str) -> Option<&'static str> {
    if error.contains("token recognition error at: '=") {
        return Some("`=` is not an operator; compare with `==`");
    }
    if error.contains("token recognition error") && error.contains('\\') {
        return Some(r"a backslash starts an escape; use a raw string, as in r'\.env$'");
    }
    if error.contains("token recognition error at: ''") {
        return Some(
            "this string has no closing quote; in YAML, quote a whole value that contains ` #`",
        );
    }

    // After splitting at quotes, code and string literals alternate. Keep only the code.
    let mut code = text.split(['\'', '"']).step_by(2).flat_map(str::split_whitespace);
    code.find_map(|word| match word.trim_start_matches('(').to_lowercase().as_str() {
        "and" | "&" => Some("join conditions with `&&`"),
        "or" | "|" => Some("join alternatives with `||`"),
        "not" => Some("negate with `!`, as in !(x in list)"),
        "<>" | "is" => Some("compare with `==` or `!=`"),
        "contains" | "like" | "matches" | "startswith" | "endswith" => {
            Some("search with a method, as in text.contains('x') or text.matches('^x')")
        }
        word if is_grouped_number(word) => Some("write the number without separators, as in 10000"),
        word if has_unit(word) => Some("write the number without a unit, as in 10 * 1024"),
        _ => None,
    })
}

fn has_unit(word: &str) -> bool {
    let number = word.trim_start_matches(['$', '€']).trim_end_matches(char::is_alphabetic);
    number != word && number.parse::<f64>().is_ok()
}

fn is_grouped_number(word: &str) -> bool {
    let Some((first, rest)) = word.trim_end_matches(')').split_once([',', '_']) else {
        return false;
    };
    first.parse::<u16>().is_ok()
        && rest.split([',', '_']).all(|group| group.len() == 3 && group.parse::<u16>().is_ok())
}

/// Returns the fix for a name that is not a variable.
pub fn for_name(name: &str, stage: Stage) -> String {
    const VARIABLES: &str = "use `agent`, `person`, `request`, `call` or `now`";

    match name {
        "True" | "False" | "TRUE" | "FALSE" => format!("write `{}`", name.to_lowercase()),
        "None" | "NULL" | "nil" | "undefined" => "write `null`".to_owned(),
        "args" | "arguments" | "params" | "input" => "write `call.arguments`".to_owned(),
        "tool" => "write `call.tool`".to_owned(),
        _ if stage == Stage::Token => format!("{VARIABLES}, or write '{name}' for a string"),
        _ => format!(
            "write call.arguments.{name} for an argument or '{name}' for a string, or {VARIABLES}"
        ),
    }
}

/// Returns the equivalent of another language's function.
pub fn for_function(name: &str) -> Option<&'static str> {
    match name.replace('_', "").to_lowercase().as_str() {
        "lower" | "upper" | "tolower" | "toupper" | "tolowercase" | "touppercase"
        | "lowerascii" | "upperascii" => Some("to ignore case, use text.matches('(?i)…')"),
        "includes" | "indexof" => Some("use `contains` for a string, or `in` for a list"),
        "len" | "length" => Some("use `size`"),
        "startswith" => Some("write `startsWith`"),
        "endswith" => Some("write `endsWith`"),
        "match" | "test" => Some("use `matches`"),
        _ => None,
    }
}
