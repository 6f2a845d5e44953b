//! Defines flags for the commands that are built at run time.

use clap::Arg;

/// The variable with the file of additional certificates.
pub const CA_FILE: &str = "AUTHRAI_CA_FILE";

/// Returns the flag `--name VALUE`.
pub fn with_value(name: &'static str, value: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).value_name(value).help(help)
}

/// Returns the flag `--name`, which has no value.
pub fn switch(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).num_args(0).help(help)
}

/// Returns the flag `--ca-file`.
pub fn ca_file() -> Arg {
    with_value("ca-file", "FILE", "Also trust the certificates in this PEM file").env(CA_FILE)
}
