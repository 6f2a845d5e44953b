//! A tenant's resources and tools, indexed on first use.
//!
//! A rule can cover thousands of tools, but its condition mentions only a few names. So each
//! declared argument gets a *class*, shared by arguments with identical declarations and parents.
//! Tools that have the same classes for the mentioned names are checked only once.

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
};

use authrai_core::{
    State,
    id::{ResourceId, Tenant},
    protected_resource::{DeclaredDefault, ObjectType, Property, ProtectedResource, Tool, Type},
};

use super::{
    budget::{Budget, OverBudget},
    wording::{Speller, fold_name},
};

/// Cost of indexing one tool or argument.
const INDEX_STEPS: usize = 30;

/// Stands for the arguments object itself in an [`ArgumentIndex`].
pub const ROOT: &str = "";

/// Maps each folded argument name, at any depth, to its `(tool position, class)` pairs.
pub type ArgumentIndex = HashMap<String, Vec<(usize, usize)>>;

/// A resource that lists its tools.
pub struct Listing<'a> {
    pub resource: &'a ProtectedResource,
    /// Sorted by their lowercase names.
    pub tools: Vec<ListedTool<'a>>,
    arguments: OnceLock<ArgumentIndex>,
}

pub struct ListedTool<'a> {
    pub lowercase: String,
    /// Copied from the tool, to avoid a cache miss per tool and rule.
    pub is_hidden: bool,
    pub tool: &'a Tool,
}

/// The properties of an argument that can affect a check. Nested members have their own entries.
#[derive(PartialEq, Eq, Hash)]
struct Declaration<'a> {
    parent: Option<usize>,
    name: &'a str,
    kind: Kind,
    is_required: bool,
    default: Option<&'a DeclaredDefault>,
    has_unlisted_defaults: bool,
    allowed: Option<&'a [String]>,
}

#[derive(PartialEq, Eq, Hash)]
enum Kind {
    Dyn,
    Bool,
    Integer,
    Number,
    String,
    Array,
    Object { is_open: bool, is_empty: bool },
}

pub struct Inventory<'a> {
    pub state: &'a State,
    pub tenant: Tenant,
    pub speller: Speller,
    listings: HashMap<ResourceId, Arc<Listing<'a>>>,
    classes: HashMap<Declaration<'a>, usize>,
}

impl<'a> Inventory<'a> {
    pub fn new(state: &'a State, tenant: Tenant) -> Self {
        Self {
            state,
            tenant,
            speller: Speller::new(),
            listings: HashMap::new(),
            classes: HashMap::new(),
        }
    }

    /// Returns the resource's tools, or `None` if it has no tool list.
    pub fn listing(
        &mut self,
        resource: &'a ProtectedResource,
        budget: &mut Budget,
    ) -> Result<Option<Arc<Listing<'a>>>, OverBudget> {
        let Some(tools) = &resource.tools else { return Ok(None) };
        if let Some(listing) = self.listings.get(&resource.id) {
            return Ok(Some(Arc::clone(listing)));
        }

        budget.spend(tools.len() * INDEX_STEPS)?;
        let mut tools: Vec<_> = tools
            .iter()
            .map(|tool| ListedTool {
                lowercase: tool.name.to_ascii_lowercase(),
                is_hidden: tool.hidden,
                tool,
            })
            .collect();
        tools.sort_by(|left, right| left.lowercase.cmp(&right.lowercase));

        let listing = Arc::new(Listing { resource, tools, arguments: OnceLock::new() });
        self.listings.insert(resource.id, Arc::clone(&listing));
        Ok(Some(listing))
    }

    pub fn arguments<'l>(
        &mut self,
        listing: &'l Listing<'a>,
        budget: &mut Budget,
    ) -> Result<&'l ArgumentIndex, OverBudget> {
        if let Some(index) = listing.arguments.get() {
            return Ok(index);
        }

        let mut index = ArgumentIndex::new();
        for (position, listed) in listing.tools.iter().enumerate() {
            let Some(signature) = &listed.tool.signature else { continue };
            let Type::Object(root) = signature.root() else { continue };
            let class = self.intern_class(Declaration {
                parent: None,
                name: ROOT,
                kind: Kind::of(signature.root()),
                is_required: true,
                default: None,
                has_unlisted_defaults: signature.arguments().has_unlisted_defaults(),
                allowed: None,
            });

            let mut declared = vec![(ROOT, class)];
            self.add_members(root, class, &mut declared, budget)?;
            for (name, class) in declared {
                index.entry(fold_name(name)).or_default().push((position, class));
            }
        }

        Ok(listing.arguments.get_or_init(|| index))
    }

    /// Indexes an object's members recursively. The signature's nesting limit bounds the depth.
    fn add_members(
        &mut self,
        object: ObjectType<'a>,
        parent: usize,
        declared: &mut Vec<(&'a str, usize)>,
        budget: &mut Budget,
    ) -> Result<(), OverBudget> {
        for (name, mut property) in object.properties() {
            let mut class = self.class_of(parent, name, property, budget)?;
            while let Type::Array(array) = property.ty() {
                property = array.item();
                class = self.class_of(class, name, property, budget)?;
            }

            declared.push((name, class));
            if let Type::Object(inner) = property.ty() {
                self.add_members(inner, class, declared, budget)?;
            }
        }
        Ok(())
    }

    fn class_of(
        &mut self,
        parent: usize,
        name: &'a str,
        property: Property<'a>,
        budget: &mut Budget,
    ) -> Result<usize, OverBudget> {
        let allowed = property.allowed();
        budget.spend(INDEX_STEPS + 2 * allowed.map_or(0, <[String]>::len))?;

        Ok(self.intern_class(Declaration {
            parent: Some(parent),
            name,
            kind: Kind::of(property.ty()),
            is_required: property.is_required(),
            default: property.default(),
            has_unlisted_defaults: property.has_unlisted_defaults(),
            allowed,
        }))
    }

    fn intern_class(&mut self, declaration: Declaration<'a>) -> usize {
        let next = self.classes.len();
        *self.classes.entry(declaration).or_insert(next)
    }
}

impl Kind {
    fn of(ty: Type<'_>) -> Self {
        match ty {
            Type::Dyn => Self::Dyn,
            Type::Bool => Self::Bool,
            Type::Integer => Self::Integer,
            Type::Number => Self::Number,
            Type::String => Self::String,
            Type::Array(_) => Self::Array,
            Type::Object(object) => Self::Object {
                is_open: object.is_open(),
                is_empty: object.properties().next().is_none(),
            },
        }
    }
}
