//! Attributes that assign a test to a tier of `scripts/test`.
//!
//! Write one above `#[test]`. A test without one runs in the first tier. Test runners select only
//! by name, so each attribute appends a suffix to the function's name:
//!
//! ```
//! #[tier::nightly]
//! fn a_flood_is_shed() {}
//!
//! a_flood_is_shed__nightly();
//! ```

use proc_macro::{Ident, TokenStream, TokenTree};

/// Moves a test to `scripts/test extended rust`, which CI runs.
///
/// Use it if the test takes more than about three seconds, or needs a tool such as `curl`.
#[proc_macro_attribute]
pub fn extended(arguments: TokenStream, test: TokenStream) -> TokenStream {
    append_suffix("extended", &arguments, test)
}

/// Moves a test to `scripts/test nightly rust`.
///
/// Use it if the test takes more than half a minute.
#[proc_macro_attribute]
pub fn nightly(arguments: TokenStream, test: TokenStream) -> TokenStream {
    append_suffix("nightly", &arguments, test)
}

/// Marks a long property test or simulation.
///
/// `scripts/test` runs a few fixed cases, and `scripts/test nightly randomized` runs many new ones.
#[proc_macro_attribute]
pub fn randomized(arguments: TokenStream, test: TokenStream) -> TokenStream {
    append_suffix("randomized", &arguments, test)
}

/// Makes nextest run a test while no other test in its tier runs.
///
/// Use it if the test attacks a node, measures memory, or races a production timeout.
#[proc_macro_attribute]
pub fn alone(arguments: TokenStream, test: TokenStream) -> TokenStream {
    append_suffix("alone", &arguments, test)
}

/// Renames the function in `test`. The compiler reports a panic as an error at the attribute.
fn append_suffix(suffix: &str, arguments: &TokenStream, test: TokenStream) -> TokenStream {
    assert!(arguments.is_empty(), "`tier::{suffix}` takes no arguments");

    let mut tokens: Vec<TokenTree> = test.into_iter().collect();
    let Some(keyword) = tokens.iter().position(|token| token.to_string() == "fn") else {
        panic!("put `tier::{suffix}` on a test function");
    };
    let name = &mut tokens[keyword + 1];
    *name = Ident::new(&format!("{name}__{suffix}"), name.span()).into();

    // The double underscore keeps the suffix from matching ordinary names.
    let mut output: TokenStream = "#[allow(non_snake_case)]".parse().expect("a valid attribute");
    output.extend(tokens);
    output
}
