//! Resolves the resources that rules name. Rules store IDs, so they survive renames and moves.

use std::collections::BTreeMap;

use authrai_core::{
    State,
    id::{ResourceId, Tenant},
    spelling::current::folded_name,
};
use authrai_text::{spelling::nearest, untrusted::quoted};
use authrai_token::target::normalized;

/// Maximum names listed in an error.
const NAMES_SHOWN_MAX: usize = 5;

/// A resource that rules can name.
pub struct NamedResource {
    pub id: ResourceId,
    pub name: String,
    pub identifier: String,
}

/// The resources that rules can name.
pub struct ResourceNames {
    /// The resources, keyed by case-folded name.
    resources: BTreeMap<String, NamedResource>,
    /// Completes the sentence "X is not the name of a resource".
    place: &'static str,
}

impl ResourceNames {
    /// Returns `tenant`'s registered resources.
    pub fn registered(state: &State, tenant: Tenant) -> Self {
        let resources = state.resources.list(&tenant).map(|resource| NamedResource {
            id: resource.id,
            name: resource.name.clone(),
            identifier: resource.identifier.to_string(),
        });
        Self::new(resources, "in this environment")
    }

    /// Returns the resources that a configuration lists.
    pub fn configured(resources: impl Iterator<Item = NamedResource>) -> Self {
        Self::new(resources, "in this configuration's `resources`")
    }

    fn new(resources: impl Iterator<Item = NamedResource>, place: &'static str) -> Self {
        let resources = resources.map(|resource| (folded_name(&resource.name), resource));
        Self { resources: resources.collect(), place }
    }

    /// Resolves a name or an ID. An ID is accepted even if no such resource exists, because an
    /// inactive policy may outlive its resource. The policy checker decides whether that is an
    /// error.
    ///
    /// # Errors
    ///
    /// A message with the cause and the fix, worded to follow the field's name.
    pub fn resolve(&self, reference: &str) -> Result<ResourceId, String> {
        if let Ok(id) = reference.parse() {
            return Ok(id);
        }

        let folded = folded_name(reference);
        match self.resources.get(&folded) {
            Some(resource) => Ok(resource.id),
            None => Err(format!(
                "is {}, which is not the name of a resource {}; {}",
                quoted(reference),
                self.place,
                self.fix(reference, &folded)
            )),
        }
    }

    fn fix(&self, reference: &str, folded: &str) -> String {
        if folded == "any" || folded.contains('*') {
            return "names are not patterns, so list each one, or omit `resources` to cover all"
                .to_owned();
        }

        if reference.contains("://") {
            let url = normalized(reference);
            let at_url =
                self.resources.values().find(|resource| normalized(&resource.identifier) == url);
            if let Some(resource) = at_url {
                return format!("use its name, {}, instead of its URL", quoted(&resource.name));
            }
        }

        if let Some(similar) = nearest(folded, self.resources.keys().map(String::as_str)) {
            return format!("did you mean {}?", quoted(&self.resources[similar].name));
        }

        let names = self.resources.values().map(|resource| quoted(&resource.name));
        match self.resources.len() {
            1..=NAMES_SHOWN_MAX => {
                format!("add it, or use {}", names.collect::<Vec<_>>().join(" or "))
            }
            _ => "add the resource first".to_owned(),
        }
    }
}

/// Returns the name of `tenant`'s resource `id`, or the ID if it has no such resource.
pub fn reference(state: &State, tenant: Tenant, id: ResourceId) -> String {
    match state.resources.find(tenant, id) {
        Some(resource) => resource.name.clone(),
        None => id.to_string(),
    }
}
