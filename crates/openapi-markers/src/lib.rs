//! utoipa's attributes, for builds that do not generate the OpenAPI document.
//!
//! A node serves the checked-in `docs/reference/openapi.json`, so only `scripts/openapi` needs the
//! code that utoipa derives. Without their `openapi` feature, the API's crates import this crate
//! under the name `utoipa`. It derives nothing, and keeps only each route's method and path.

use proc_macro::{TokenStream, TokenTree};

/// Accepts `#[schema(…)]`, and derives nothing.
#[proc_macro_derive(ToSchema, attributes(schema, serde))]
pub fn to_schema(_: TokenStream) -> TokenStream {
    TokenStream::new()
}

/// Accepts `#[into_params(…)]` and `#[param(…)]`, and derives nothing.
#[proc_macro_derive(IntoParams, attributes(into_params, param, serde))]
pub fn into_params(_: TokenStream) -> TokenStream {
    TokenStream::new()
}

/// Records a handler's method and path for [`routes!`].
///
/// # Panics
///
/// Unless the attribute begins like `get, path = "/v1/agents"`.
#[proc_macro_attribute]
pub fn path(attribute: TokenStream, mut handler: TokenStream) -> TokenStream {
    let words: Vec<_> = attribute.into_iter().take(5).map(|word| word.to_string()).collect();
    let words: Vec<_> = words.iter().map(String::as_str).collect();
    let [method, ",", "path", "=", path] = words[..] else {
        panic!(r#"begin with the method and the path, as in `get, path = "/v1/agents"`"#);
    };

    let method = method.to_uppercase();
    let constant = constant_for(&function_name(handler.clone()));
    handler.extend(parse(&format!(
        "const {constant}: (axum::http::Method, &str) = (axum::http::Method::{method}, {path});"
    )));
    handler
}

/// Expands to `(method, path)` and the handler, for a handler with [`macro@path`] in this module.
#[proc_macro]
pub fn routes(handler: TokenStream) -> TokenStream {
    let constant = constant_for(&handler.to_string());
    parse(&format!("({constant}, {handler})"))
}

fn constant_for(handler: &str) -> String {
    format!("ROUTE_OF_{}", handler.to_uppercase())
}

fn function_name(function: TokenStream) -> String {
    let is_fn =
        |token: &TokenTree| matches!(token, TokenTree::Ident(word) if word.to_string() == "fn");
    let name = function.into_iter().skip_while(|token| !is_fn(token)).nth(1);
    name.expect("the attribute belongs on a function").to_string()
}

fn parse(code: &str) -> TokenStream {
    code.parse().expect("the code is valid")
}
