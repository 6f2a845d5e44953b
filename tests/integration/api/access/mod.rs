//! Authentication, authorization and tenant isolation.

mod api_keys;
mod domains;
mod isolation;
pub mod matrix;
mod sessions;
mod tenants;
