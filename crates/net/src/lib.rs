//! Networking: a hardened HTTP [`server`] for any async handler, [`dns`] lookups, and an
//! [`outbound`] client that guards against server-side request forgery.

pub mod address;
pub mod dns;
pub mod limits;
pub mod outbound;
pub mod server;

/// Installs the process-wide TLS crypto provider. Later calls have no effect.
pub fn install_crypto_provider() {
    // Fails only if an earlier call has installed the same provider.
    let _ = rustls::crypto::ring::default_provider().install_default();
}
