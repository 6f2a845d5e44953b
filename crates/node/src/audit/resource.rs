//! Resolves the `resource` filter. Events are tagged with a resource's identifier, but callers may
//! also pass its id.

use authrai_core::{
    audit::tags::{about_tags, name_tag, resource_tag},
    id::ResourceId,
};
use serde_json::Value;

use super::{
    selection::{Key, Order, Selection, Step},
    source::{AuditError, Chain, EventReader},
};

/// Returns the event tags for `resource`, which is an id, an identifier, or any other
/// `target_service`.
pub fn tags(chain: &Chain, resource: &str) -> Result<Vec<Vec<u8>>, AuditError> {
    let mut tags = vec![resource_tag(resource)];
    if let Ok(id) = resource.parse() {
        tags.extend(identifier(chain, id)?.as_deref().map(resource_tag));
    }
    tags.dedup();
    Ok(tags)
}

/// Returns the identifier of one of the tenant's resources, even a deleted one.
fn identifier(chain: &Chain, id: ResourceId) -> Result<Option<String>, AuditError> {
    if let Some(resource) = chain.resources.get(&id)
        && resource.tenant == chain.tenant
    {
        return Ok(Some(resource.identifier.to_string()));
    }

    let conditions = vec![
        vec![Key::Tag(name_tag("resource.deleted"))],
        about_tags(&id.to_string()).into_iter().map(Key::Tag).collect(),
    ];
    let mut deletions =
        Selection::new(chain.clone(), conditions, chain.state.pruned.seq, chain.state.head.seq)?;
    // The deletion is one of the last events for this id, so a descending scan finds it quickly.
    deletions.start(Order::Descending, None);
    let mut unlimited = u64::MAX;
    let Step::At(seq) = deletions.next(&mut unlimited)? else { return Ok(None) };

    let text = EventReader::new(chain.clone()).entry(seq)?.text;
    let event: Value =
        serde_json::from_str(&text).map_err(|error| chain.damaged(seq, error.to_string()))?;
    Ok(event["data"]["identifier"].as_str().map(str::to_owned))
}
