//! Node configuration.
//!
//! Flags override environment variables, which override the TOML file, which overrides the
//! defaults. `docs/configuration.md` is generated from `schema`. We don't use the `figment` or
//! `config` crates because they stop at the first invalid value and don't report its line number.

mod addresses;
mod audit;
mod founding;
mod key;
mod layers;
mod plans;
mod schema;
mod seed;
mod setting;
mod show;

pub use addresses::{Hosts, ProxyUrl};
pub use audit::{ArchiveUrl, Period, RETENTION_PATTERN};
pub use key::{Key, KeyDefault, Origin};
pub use layers::{ConfigError, Flag, Profile, Resolved, Sources};
pub use plans::{OfferedPlans, SAMPLE_PLANS};
pub use schema::{Audit, Config, KEYS, Lease, Outbound, Peers, Server, Tls};
pub use setting::{LogFormat, Setting};
pub use show::{as_json, as_toml, reference};

#[cfg(test)]
mod tests;
