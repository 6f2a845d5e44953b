//! `authrai explain`: describes an API error code and how to fix it.

use authrai_api_base::problem::Code;
use authrai_cli::{Exit, Failure, output::print};
use authrai_text::spelling::nearest;

/// Runs `authrai explain`.
///
/// # Errors
/// If the code does not exist.
pub fn run(code: Option<&str>) -> Result<(), Failure> {
    let Some(name) = code else { return print(&page()) };

    let normalized = name.to_lowercase().replace('-', "_");
    let Some((code, remedy)) = codes().find(|(code, _)| code.name == normalized) else {
        return Err(unknown_code(name, &normalized));
    };
    print(&format!("{} {}: {}.\n\n{}\n", code.status, code.name, code.title, remedy))
}

/// Suggests the codes whose HTTP status is `name`, or whose spelling is close to it.
fn unknown_code(name: &str, normalized: &str) -> Failure {
    let mut suggestions: Vec<_> = Code::ALL
        .iter()
        .filter(|code| code.status.to_string() == name)
        .map(|code| code.name)
        .collect();
    suggestions.extend(nearest(normalized, Code::ALL.iter().map(|code| code.name)));

    let mut message = format!("unknown error code {name}.");
    if !suggestions.is_empty() {
        message += &format!(" Did you mean {}?", suggestions.join(" or "));
    }
    message += " Run `authrai explain` to list all codes";
    Failure::new(Exit::Usage, message)
}

/// Returns every error code with its fix.
fn codes() -> impl Iterator<Item = (&'static Code, &'static str)> {
    Code::ALL.iter().zip(Code::REMEDIES.iter().copied())
}

/// Renders docs/errors.md.
fn page() -> String {
    let mut page = "\
# Error codes

<!-- `authrai explain > docs/errors.md` writes this page. -->

Every API error has a stable `code` and a `detail` that describes the specific case. `authrai explain
CODE` prints a row of this table.

| status | code | meaning | remedy |
| --- | --- | --- | --- |
"
    .to_owned();

    for (Code { status, name, title }, remedy) in codes() {
        page += &format!("| {status} | `{name}` | {title} | {remedy} |\n");
    }
    page
}
