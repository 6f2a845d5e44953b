//! DTOs of the settings of an environment.

use serde::Serialize;
use utoipa::ToSchema;

use super::schema;
use crate::{
    api::{
        fields::{Fields, FromFields},
        rules,
    },
    domain::{self, DefaultEffect, Environment, UpdateSettings},
};

/// Changes to the settings, as a JSON merge patch (RFC 7396): omitted fields keep their values.
#[derive(Debug, PartialEq, Eq, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchSettings {
    /// The decision on token requests that no policy matches. An agent that asks for itself also
    /// needs an `allowed_scope`.
    #[schema(value_type = schema::DefaultEffect, required = false)]
    pub default_effect: Option<DefaultEffect>,
    /// Whether a verification must name its `target_service` to accept a token that was issued for
    /// one service.
    #[schema(value_type = bool, required = false)]
    pub verify_requires_target: Option<bool>,
    /// Whether agents get OAuth tokens only for registered resources.
    #[schema(value_type = bool, required = false)]
    pub registered_resources_only: Option<bool>,
}

impl FromFields for PatchSettings {
    fn read(fields: &mut Fields) -> Option<Self> {
        let effect = rules::one_of(DefaultEffect::ALL, DefaultEffect::as_str);
        Some(Self {
            default_effect: fields.changeable("default_effect", effect),
            verify_requires_target: fields.changeable("verify_requires_target", rules::boolean),
            registered_resources_only: fields
                .changeable("registered_resources_only", rules::boolean),
        })
    }
}

impl From<PatchSettings> for UpdateSettings {
    fn from(body: PatchSettings) -> Self {
        let PatchSettings { default_effect, verify_requires_target, registered_resources_only } =
            body;
        Self { default_effect, verify_requires_target, registered_resources_only }
    }
}

/// The settings of an environment.
#[derive(Debug, Serialize, ToSchema)]
pub struct Settings {
    /// The environment of the API key.
    pub environment: schema::Environment,
    /// The `iss` of the environment's tokens, and the URL of its OAuth authorization server.
    pub issuer: String,
    /// The decision on token requests that no policy matches. An agent that asks for itself also
    /// needs an `allowed_scope`.
    pub default_effect: schema::DefaultEffect,
    /// Whether a verification must name its `target_service` to accept a token that was issued for
    /// one service.
    pub verify_requires_target: bool,
    /// Whether agents get OAuth tokens only for registered resources.
    pub registered_resources_only: bool,
}

impl Settings {
    /// Returns the settings of an environment whose tokens have this issuer.
    pub fn new(settings: domain::Settings, environment: Environment, issuer: String) -> Self {
        Self {
            environment: schema::Environment(environment.as_str()),
            issuer,
            default_effect: schema::DefaultEffect(settings.default_effect.as_str()),
            verify_requires_target: settings.verify_requires_target,
            registered_resources_only: settings.registered_resources_only,
        }
    }
}
