//! Networking: a hardened HTTP [`server`] for any async handler, [`dns`] lookups, and an
//! [`outbound`] client that guards against server-side request forgery.

pub mod address;
pub mod dns;
pub mod limits;
pub mod outbound;
pub mod server;

use rustls::crypto::{CryptoProvider, aws_lc_rs};

/// Returns the cryptography of every TLS connection.
#[must_use]
pub fn crypto_provider() -> CryptoProvider {
    aws_lc_rs::default_provider()
}

/// Installs the process-wide TLS crypto provider. Later calls have no effect.
pub fn install_crypto_provider() {
    // Fails only if an earlier call has installed the same provider.
    let _ = crypto_provider().install_default();
}
