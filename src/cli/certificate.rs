//! The certificate of `authrai dev --tls`: for this machine only, and signed by itself.

use std::{fs, path::Path};

use rcgen::generate_simple_self_signed;

use super::{
    Failure,
    certs::{failed, write},
    output::unwritable,
};
use crate::config::Config;

/// Creates the configured certificate and its key, unless both exist.
///
/// # Errors
/// If a file cannot be written.
pub fn create(config: &Config) -> Result<(), Failure> {
    let (Some(certificate), Some(key)) = (&config.tls.certificate_file, &config.tls.key_file)
    else {
        return Ok(());
    };
    if certificate.exists() && key.exists() {
        return Ok(());
    }
    let mut names = vec!["localhost".to_owned(), "127.0.0.1".into(), "::1".into()];
    if !config.listen.ip().is_unspecified() && !config.listen.ip().is_loopback() {
        names.push(config.listen.ip().to_string());
    }
    let made = generate_simple_self_signed(names).map_err(|error| failed(&error))?;
    for path in [certificate, key] {
        let dir = path.parent().unwrap_or(Path::new("."));
        fs::create_dir_all(dir).map_err(|error| unwritable(dir, &error))?;
        if path.exists() {
            // An interrupted start left one of the files.
            fs::remove_file(path).map_err(|error| unwritable(path, &error))?;
        }
    }
    write(key, 0o600, made.signing_key.serialize_pem().as_bytes())?;
    write(certificate, 0o644, made.cert.pem().as_bytes())
}
