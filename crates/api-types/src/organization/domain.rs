//! DTOs for verified domains.

use authrai_api_base::extract::{Checked, request_body, rules};
use authrai_core::dns_domain::DnsDomain;
use authrai_protocol::domain_name;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{schema, time};

request_body! {
    /// Parameters for adding a domain.
    pub struct CreateDomain {
        /// The domain name, with at least two labels. Internationalized names are converted to
        /// `xn--…` form.
        required domain: String as schema::DomainName = name,
    }
}

fn name(value: serde_json::Value) -> Checked<String> {
    Ok(domain_name::normalize(&rules::string(value)?)?)
}

/// The DNS record that proves control of a domain.
#[derive(Debug, Serialize, ToSchema)]
pub struct TxtRecord {
    /// The fully qualified name at which to publish the record.
    #[schema(examples("_authrai-challenge.acme.example"))]
    pub name: String,
    /// Always `TXT`.
    #[serde(rename = "type")]
    #[schema(examples("TXT"))]
    pub kind: &'static str,
    /// The value that the record must contain.
    #[schema(examples("authrai-verification=QzCiGnN40AJvIMdutuw0Nsv_90TC0WlZJr7zAoO3tPw"))]
    pub value: String,
}

/// An organization's domain.
#[derive(Debug, Serialize, ToSchema)]
pub struct Domain {
    /// The domain's unique identifier.
    pub id: schema::DomainId,
    /// The domain name, in lowercase ASCII.
    pub domain: schema::DomainName,
    /// The result of the latest check, or `pending` before the first one.
    pub status: schema::DomainStatus,
    /// The DNS record that proves control of the domain.
    pub txt_record: TxtRecord,
    /// The DNS response to the latest check: up to 8 TXT records, each truncated to 255 characters,
    /// or a single line saying that none was found. Null before the first check.
    #[schema(required, examples(json!(["NXDOMAIN: the name does not exist"])))]
    pub seen: Option<Vec<String>>,
    /// When the domain was last checked.
    #[schema(required)]
    pub last_checked_at: Option<schema::Timestamp>,
    /// When the domain became verified, or null if it is not verified.
    #[schema(required)]
    pub verified_at: Option<schema::Timestamp>,
    /// When the domain lost its verified status because the record disappeared, or null.
    #[schema(required)]
    pub lost_at: Option<schema::Timestamp>,
    /// When the domain was added.
    pub created_at: schema::Timestamp,
}

impl From<&DnsDomain> for Domain {
    fn from(domain: &DnsDomain) -> Self {
        Self {
            id: schema::DomainId(domain.id.to_string()),
            domain: schema::DomainName(domain.name.as_ref().to_owned()),
            status: schema::DomainStatus(domain.status.as_str()),
            txt_record: TxtRecord {
                name: domain.txt_name(),
                kind: "TXT",
                value: domain.txt_value(),
            },
            seen: domain.seen.as_ref().map(authrai_core::dns_domain::TxtLookup::lines),
            last_checked_at: domain.last_checked_at.map(time),
            verified_at: domain.verified_at.map(time),
            lost_at: domain.lost_at.map(time),
            created_at: time(domain.created_at),
        }
    }
}
