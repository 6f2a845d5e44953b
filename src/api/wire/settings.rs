//! DTOs of the settings of an environment.

use authrai_core::{
    id::Environment,
    organization::{DefaultEffect, UpdateSettings},
};
use serde::Serialize;
use utoipa::ToSchema;

use super::schema;
use crate::api::extract::{request_body, rules};

request_body! {
    /// Changes to the settings, as a JSON merge patch (RFC 7396): omitted fields keep their values.
    pub struct PatchSettings {
        /// The decision on token requests that no policy matches. An agent that asks for itself
        /// also needs an `allowed_scope`.
        changeable default_effect: DefaultEffect as schema::DefaultEffect =
            rules::one_of(DefaultEffect::ALL, DefaultEffect::as_str),
        /// Whether a verification must name its `target_service` to accept a token that was issued
        /// for one service.
        changeable verify_requires_target: bool,
        /// Whether agents get OAuth tokens only for registered resources.
        changeable registered_resources_only: bool,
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
    pub fn new(
        settings: authrai_core::organization::Settings,
        environment: Environment,
        issuer: String,
    ) -> Self {
        Self {
            environment: schema::Environment(environment.as_str()),
            issuer,
            default_effect: schema::DefaultEffect(settings.default_effect.as_str()),
            verify_requires_target: settings.verify_requires_target,
            registered_resources_only: settings.registered_resources_only,
        }
    }
}
