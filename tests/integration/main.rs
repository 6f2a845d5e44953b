//! The integration tests, built as one binary because each additional binary takes long to link.

mod api;
mod cli;
mod cluster;
mod docs;
mod node;
mod testkit;
mod tidy;
mod upgrade;
