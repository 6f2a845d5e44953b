//! The properties that each route declares: urgency, forwarding, body limit and retry safety.
//!
//! The layers need these before the handler runs, and a learner needs them without running it.
//! [`Routes`] therefore accepts a handler only together with its [`Endpoint`].

mod declaration;
mod routes;
mod table;

pub use authrai_api_base::admission::purpose::Urgency;
#[cfg(not(feature = "openapi"))]
pub use authrai_openapi_markers::routes;
pub use declaration::{Endpoint, Forwarding, Retry};
pub use routes::Routes;
pub use table::Endpoints;
#[cfg(feature = "openapi")]
pub use utoipa_axum::routes;
