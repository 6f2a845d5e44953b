//! Webhook signing secrets and signatures, following Standard Webhooks 1.0. A secret is `whsec_`
//! followed by 32 bytes in standard base64. A signature is the HMAC-SHA256 of the id, timestamp and
//! body.
//!
//! Signing needs the secret itself rather than a hash, so the secret is stored encrypted with the
//! key file. The ciphertext is bound to its endpoint and version, so secrets cannot be swapped.

use std::fmt;

use authrai_core::{
    id::{Tenant, WebhookId},
    key_file::SecretOwner,
    webhook::{SealedSecret, Webhook},
};
use authrai_secrets::{Key, KeyFile, OpenError};
use base64::{Engine, engine::general_purpose::STANDARD};
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use zeroize::Zeroizing;

/// The prefix of a signing secret.
pub const SIGNING_SECRET_PREFIX: &str = "whsec_";
const SECRET_BYTES: usize = 32;

/// A signing secret. Zeroized on drop.
#[derive(Clone)]
pub struct SigningSecret(Zeroizing<[u8; SECRET_BYTES]>);

impl SigningSecret {
    /// Generates a new secret.
    ///
    /// # Panics
    ///
    /// Panics if the operating system's random number generator fails.
    pub fn mint() -> Self {
        Self(authrai_secrets::random())
    }

    /// Parses the output of [`SigningSecret::text`].
    pub fn read(text: &str) -> Option<Self> {
        let encoded = text.strip_prefix(SIGNING_SECRET_PREFIX)?;
        let bytes = Zeroizing::new(STANDARD.decode(encoded).ok()?);
        Some(Self(Zeroizing::new(bytes.as_slice().try_into().ok()?)))
    }

    /// Returns the secret as a string, to be shown once.
    pub fn text(&self) -> Zeroizing<String> {
        // Preallocate, since reallocation would leave copies of the secret in memory.
        let mut text = Zeroizing::new(String::with_capacity(SIGNING_SECRET_PREFIX.len() + 44));
        text.push_str(SIGNING_SECRET_PREFIX);
        STANDARD.encode_string(self.0.as_slice(), &mut text);
        text
    }

    /// Encrypts the secret as version `version` for an endpoint.
    pub fn seal(&self, key: &Key, tenant: Tenant, id: WebhookId, version: u32) -> SealedSecret {
        let sealed = key.seal(&associated_data(tenant, id, version), self.0.as_slice());
        SealedSecret { version, sealed }
    }

    /// Decrypts the output of [`SigningSecret::seal`] for the same endpoint.
    ///
    /// # Errors
    ///
    /// Fails if it was encrypted for a different endpoint or version, or with a different key file.
    pub fn open(
        keys: &KeyFile,
        tenant: Tenant,
        id: WebhookId,
        sealed: &SealedSecret,
    ) -> Result<Self, OpenError> {
        let plaintext = keys.open(&associated_data(tenant, id, sealed.version), &sealed.sealed)?;
        let bytes = plaintext.as_slice().try_into().map_err(|_| OpenError::NotSealed)?;
        Ok(Self(Zeroizing::new(bytes)))
    }
}

/// Encrypts a chat webhook's URL. The URL is itself a credential, and is stored in place of a
/// signing secret.
pub fn seal_url(url: &str, key: &Key, tenant: Tenant, id: WebhookId, version: u32) -> SealedSecret {
    SealedSecret {
        version,
        sealed: key.seal(&associated_data(tenant, id, version), url.as_bytes()),
    }
}

/// Returns a webhook's full URL, decrypting it if the webhook is for a chat.
///
/// # Errors
///
/// See [`SigningSecret::open`].
pub fn open_url(keys: &KeyFile, webhook: &Webhook) -> Result<Zeroizing<String>, OpenError> {
    let Webhook { tenant, id, secret, .. } = webhook;
    if !webhook.format.is_chat() {
        return Ok(webhook.url.clone().into());
    }

    let plaintext = keys.open(&associated_data(*tenant, *id, secret.version), &secret.sealed)?;
    Ok(str::from_utf8(&plaintext).map_err(|_| OpenError::NotSealed)?.to_owned().into())
}

/// Returns the `webhook-signature` header value: one `v1,…` per secret, separated by spaces. During
/// a rotation, both secrets sign and the recipient accepts either signature.
pub fn signature(secrets: &[SigningSecret], id: &str, timestamp_s: u64, body: &[u8]) -> String {
    secrets
        .iter()
        .map(|secret| sign(secret.0.as_slice(), id, timestamp_s, body))
        .collect::<Vec<_>>()
        .join(" ")
}

fn sign(key: &[u8], id: &str, timestamp_s: u64, body: &[u8]) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("an HMAC takes keys of any length");
    mac.update(format!("{id}.{timestamp_s}.").as_bytes());
    mac.update(body);
    format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()))
}

fn associated_data(tenant: Tenant, id: WebhookId, version: u32) -> Vec<u8> {
    SecretOwner::Webhook(tenant, id, version).associated_data()
}

impl fmt::Debug for SigningSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SigningSecret(…)")
    }
}

#[cfg(test)]
mod tests {
    use authrai_core::id::OrgId;

    use super::*;

    #[test]
    fn a_secret_is_bound_to_its_endpoint_version_and_key_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let keys = KeyFile::create(&folder.path().join("keys")).expect("a key file");
        let others = KeyFile::create(&folder.path().join("others")).expect("a key file");
        let (tenant, id) = (Tenant::live(OrgId::from_ulid(1)), WebhookId::from_ulid(2));
        let secret = SigningSecret::mint();
        let sealed = secret.seal(&keys.newest(), tenant, id, 3);
        assert!(!sealed.sealed.windows(8).any(|bytes| bytes == &secret.0[..8]));
        let opened = SigningSecret::open(&keys, tenant, id, &sealed).expect("opens");
        assert_eq!(*opened.text(), *secret.text());
        let elsewhere = Tenant::live(OrgId::from_ulid(2));
        let later = SealedSecret { version: 4, ..sealed.clone() };
        for (keys, tenant, id, sealed) in [
            (&keys, elsewhere, id, &sealed),
            (&keys, tenant, WebhookId::from_ulid(3), &sealed),
            (&keys, tenant, id, &later),
            (&others, tenant, id, &sealed),
        ] {
            let result = SigningSecret::open(keys, tenant, id, sealed).map(|_| ());
            assert_eq!(result, Err(OpenError::Tampered));
        }
    }

    #[test]
    fn a_secret_has_the_format_of_standard_webhooks_and_no_debug_output() {
        let secret = SigningSecret(Zeroizing::new([0xfb; 32]));
        assert_eq!(*secret.text(), "whsec_+/v7+/v7+/v7+/v7+/v7+/v7+/v7+/v7+/v7+/v7+/s=");
        assert_eq!(format!("{secret:?}"), "SigningSecret(…)");
    }

    /// The example from the Standard Webhooks libraries.
    #[test]
    fn signature_matches_the_reference_libraries() {
        let key = STANDARD.decode("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").expect("base64");
        let body = b"{\"test\": 2432232314}";
        assert_eq!(
            sign(&key, "msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, body),
            "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
        );
    }

    #[test]
    fn every_secret_signs_id_timestamp_and_body() {
        let secrets = [SigningSecret::mint(), SigningSecret::mint()];
        let both = signature(&secrets, "evt_1", 5, b"{}");
        let parts: Vec<&str> = both.split(' ').collect();
        assert_eq!(parts[0], signature(&secrets[..1], "evt_1", 5, b"{}"));
        assert_eq!(parts[1], signature(&secrets[1..], "evt_1", 5, b"{}"));
        assert!(parts.iter().all(|part| part.starts_with("v1,") && part.len() == 47));
        for (id, timestamp, body) in [("evt_2", 5, b"{}"), ("evt_1", 6, b"{}"), ("evt_1", 5, b"[]")]
        {
            assert_ne!(signature(&secrets, id, timestamp, body), both);
        }
    }
}
