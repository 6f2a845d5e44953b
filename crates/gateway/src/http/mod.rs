//! HTTP upstreams. Each listed operation is a tool whose arguments are `path`, `query`, `headers` and
//! `body`.

mod api;
pub(crate) mod body;
mod fields;
mod header_names;
pub(crate) mod headers;
pub(crate) mod idempotency;
mod links;
pub(crate) mod operation;
mod operations;
pub(crate) mod pairs;
pub(crate) mod target;
pub(crate) mod template;

pub use api::Api;
pub use operations::Operations;
