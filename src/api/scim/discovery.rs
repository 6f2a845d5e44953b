//! The endpoints that describe a SCIM service (RFC 7644, section 4).

use axum::extract::Path;
use serde_json::Value;

use super::provider::Provider;
use crate::{
    api::{
        extract::{Answer, Json},
        problem::Code,
    },
    scim::{self, schema},
};

pub async fn features(provider: Provider) -> Answer<Json<Value>> {
    describe(&provider, schema::features)
}

pub async fn resource_types(provider: Provider) -> Answer<Json<Value>> {
    describe(&provider, |base| scim::list(vec![schema::user_type(base)], 0, 1))
}

pub async fn resource_type(provider: Provider) -> Answer<Json<Value>> {
    describe(&provider, schema::user_type)
}

pub async fn schemas(provider: Provider) -> Answer<Json<Value>> {
    describe(&provider, |base| scim::list(vec![schema::user_schema(base)], 0, 1))
}

pub async fn schema(
    provider: Provider,
    Path((_, id)): Path<(String, String)>,
) -> Answer<Json<Value>> {
    let found = describe(&provider, schema::user_schema)?;
    let missing = || Code::NOT_FOUND.problem(format!("The only schema is {}.", schema::USER));
    id.eq_ignore_ascii_case(schema::USER).then_some(found).ok_or_else(missing)
}

fn describe(provider: &Provider, document: fn(&str) -> Value) -> Answer<Json<Value>> {
    provider.count(false)?;
    Ok(Json(document(&provider.url())))
}
