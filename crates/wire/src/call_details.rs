//! DTOs for what a tool's declaration adds to a call that awaits approval.

use authrai_node::call_details;
use authrai_sys::untrusted::line;
use serde::Serialize;
use utoipa::ToSchema;

/// A numeric argument, formatted with the unit that its tool declares.
#[derive(Debug, Serialize, ToSchema)]
pub struct Amount {
    /// The argument's path.
    #[schema(examples("body.amount"))]
    pub path: String,
    /// The text to show, on one line and with invisible characters escaped.
    #[schema(examples("149.00 EUR"))]
    pub text: String,
}

impl From<call_details::Amount> for Amount {
    fn from(amount: call_details::Amount) -> Self {
        Self { path: amount.path, text: line(&amount.text) }
    }
}

/// The declared default of an argument that the call omits.
#[derive(Debug, Serialize, ToSchema)]
pub struct AssumedArgument {
    /// The argument's path. `items[].count` stands for every item that omits it.
    #[schema(examples("notify"))]
    pub path: String,
    /// The default, as JSON text.
    #[schema(examples("true"))]
    pub value: String,
}

impl From<call_details::Assumed> for AssumedArgument {
    fn from(assumed: call_details::Assumed) -> Self {
        Self { path: assumed.path, value: assumed.value }
    }
}
