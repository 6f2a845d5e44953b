//! Tests what state machine version 3 changes: commands carry the keys of targets and names. No
//! client may notice that, on either release, before or after the raise.

use std::io;

use serde_json::json;

use super::{
    session::{Session, ensure, new_idempotency_key},
    tenant::Tenant,
};

/// Checks that other spellings of a resource's name and URL refer to it.
pub async fn check(tenant: &Tenant, admin: &Session) -> io::Result<()> {
    let unique = new_idempotency_key();
    let resource = |name: &str, path: &str| {
        let identifier = format!("https://xn--bnk-qla.example/{unique}/{path}");
        json!({"name": format!("{name} {unique}"), "identifier": identifier, "scopes": [{"name": "a.b"}]})
    };

    let mut request = tenant.token_request();
    request["target_service"] = format!("HTTPS://Bänk.example/{unique}/^/../a").into();
    let token = admin.create("/tokens", &request, "token").await?;

    admin.create("/resources", &resource("Bänk", "a"), "id").await?;
    let duplicate = admin.post("/resources", &resource("BÄNK", "b")).await?;
    duplicate.expect_problem("validation_failed")?;

    let request = json!({"token": token, "organization_id": tenant.organization});
    let verdict = admin.post("/tokens/verify", &request).await?.expect(200)?;
    ensure!(verdict["reason"] == "revoked", "a new resource left an earlier token: {verdict}");
    Ok(())
}
