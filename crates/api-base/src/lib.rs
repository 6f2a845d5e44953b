//! Shared building blocks for HTTP handlers: errors, admission control, freshness, extractors and
//! authentication.
//!
//! Each module imports only those before it: `schema`, `problem`, `objects`, `request`, `peers`,
//! `admission`, `app`, `caller_rate`, `metrics`, `freshness`, `extract`, `auth`.

#![cfg_attr(
    not(feature = "openapi"),
    allow(
        dead_code,
        unused_imports,
        reason = "some serve only the document; CI also lints with the feature"
    )
)]

#[cfg(not(feature = "openapi"))]
extern crate authrai_openapi_markers as utoipa;

pub mod admission;
pub mod app;
pub mod auth;
pub mod caller_rate;
pub mod extract;
pub mod freshness;
pub mod limits;
pub mod metrics;
pub mod objects;
pub mod peers;
pub mod problem;
pub mod request;
pub mod schema;
