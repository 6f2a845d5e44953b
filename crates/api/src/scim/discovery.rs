//! SCIM discovery endpoints (RFC 7644, section 4).

use authrai_api_base::problem::{ApiResult, Code};
use authrai_protocol::scim::{self, schema};
use serde_json::Value;

/// Returns the document at the lowercase `path` under the service URL `base`.
pub fn document(path: &[&str], base: &str) -> ApiResult<Value> {
    match path {
        // Providers test the connection by fetching the base URL or SCIM 1.1's
        // `ServiceProviderConfigs`.
        [] | ["serviceproviderconfig" | "serviceproviderconfigs"] => Ok(schema::features(base)),
        ["resourcetypes"] => Ok(scim::list(vec![schema::user_type(base)], 0, 1)),
        ["resourcetypes", "user"] => Ok(schema::user_type(base)),
        ["schemas"] => Ok(scim::list(vec![schema::user_schema(base)], 0, 1)),
        ["schemas", id] if id.replace("%3a", ":").eq_ignore_ascii_case(schema::USER) => {
            Ok(schema::user_schema(base))
        }
        ["schemas" | "resourcetypes", _] => Err(Code::NOT_FOUND
            .problem(format!("The only resource type is User, with the schema {}.", schema::USER))),
        ["bulk"] => Err(Code::NO_SUCH_ROUTE
            .problem("Bulk requests are not supported. Turn them off at the provider.")),
        _ => Err(Code::NO_SUCH_ROUTE.problem(format!(
            "This SCIM service has no such path. Set the provider's base URL to exactly {base}."
        ))),
    }
}
