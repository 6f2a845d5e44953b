//! Rules that keep function bodies readable.

use std::sync::LazyLock;

use regex::Regex;

use super::sources::{assert_none, production_files};

/// Matches a statement up to the parenthesis after `let (…) =`.
static TUPLE_BINDING: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?m)^ *let \([^=;]*=\s*\(").unwrap());

/// Matches a closure's parameter list if it binds `it`.
static PARAMETER_NAMED_IT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"[\s(&]\|(?:[^|\s"][^|\n"]*)?\bit(?:(?:[,:)\]]| \})[^|\n]*)?\|"#).unwrap()
});

/// Returns whether the parenthesis just before `code` opens a tuple, rather than a group.
fn opens_tuple(code: &str) -> bool {
    let mut depth = 0;
    for character in code.chars() {
        match character {
            ',' if depth == 0 => return true,
            ')' | ']' | '}' if depth == 0 => return false,
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
    }
    false
}

/// Finds the statements that build a tuple only to take it apart.
fn packed_bindings(code: &str) -> Vec<&str> {
    TUPLE_BINDING
        .find_iter(code)
        .filter(|binding| opens_tuple(&code[binding.end()..]))
        .map(|binding| binding.as_str())
        .collect()
}

fn parameters_named_it(code: &str) -> Vec<&str> {
    PARAMETER_NAMED_IT.find_iter(code).map(|parameters| parameters.as_str()).collect()
}

fn assert_absent(find: fn(&str) -> Vec<&str>, advice: &str) {
    let mut violations = Vec::new();
    for file in production_files() {
        for excerpt in find(&file.code()) {
            violations.push(format!("{}: `{}`: {advice}", file.path, excerpt.trim()));
        }
    }
    assert_none(&violations);
}

#[test]
fn each_let_binds_one_expression() {
    assert_absent(packed_bindings, "write one `let` per value, or use `mem::swap`");
}

#[test]
fn no_closure_parameter_is_named_it() {
    assert_absent(parameters_named_it, "name the parameter after what it holds");
}

#[test]
fn packed_bindings_are_told_from_destructuring() {
    for (code, count) in [
        ("let (a, b) = (x, y);", 1),
        ("    let (mut a, (b, _)) =\n        (f(x, y), z);", 1),
        ("let (a, b): (u8, u8) = (1, 2);", 1),
        ("let (Some(a), Some(b)) = (x, y) else {", 1),
        ("let (a, b) = split(x, y);", 0),
        ("let (a, b) = (self.split)(x, y);", 0),
        ("let pair = (x, y);", 0),
    ] {
        assert_eq!(packed_bindings(code).len(), count, "{code}");
    }
}

#[test]
fn it_is_found_anywhere_in_a_parameter_list() {
    for (code, count) in [
        ("map(|it| it.id)", 1),
        ("map(move |&it| it)", 1),
        ("map(|(_, it)| it)", 1),
        ("fold(0, |it: u8, next| it)", 1),
        ("map(|item| item.limit)", 0),
        ("map_or_else(|| \"retry it, later\", |limit| limit)", 0),
    ] {
        assert_eq!(parameters_named_it(code).len(), count, "{code}");
    }
}
