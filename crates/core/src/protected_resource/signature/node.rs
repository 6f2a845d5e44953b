//! One node of the tree that a signature stores.

use serde::{Deserialize, Serialize};

use crate::codec::{stored_enum, stored_tags};

/// Bytes charged per node, in addition to its strings.
pub const NODE_BYTES: usize = 12;
/// Bytes charged per default or enum value, in addition to its text.
const VALUE_BYTES: usize = 2;

stored_tags! {
    /// The type of a node.
    pub enum Kind {
        1 => Dyn,
        2 => Bool,
        3 => Integer,
        4 => Number,
        5 => String,
        6 => Array,
        7 => ClosedObject,
        8 => OpenObject,
    }
}

stored_enum! {
    /// The value that a tool uses for an omitted argument.
    #[derive(Debug, Clone, PartialEq, Eq, Hash)]
    pub enum DeclaredDefault {
        /// JSON text in RFC 8785 form. Never `null`.
        1 => Known(String),
        /// The default is too large to keep, or differs among the alternatives of a union.
        2 => Unknown,
    }
}

impl DeclaredDefault {
    /// Returns the JSON text, if it is known.
    pub fn json(&self) -> Option<&str> {
        match self {
            Self::Known(json) => Some(json),
            Self::Unknown => None,
        }
    }
}

/// The arguments object, a property, or an array's item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// Empty unless the node is a property.
    pub name: String,
    pub kind: Kind,
    pub is_required: bool,
    pub default: Option<DeclaredDefault>,
    /// Whether the schema declares defaults for nested members that the signature omits.
    pub has_unlisted_defaults: bool,
    /// The enum's values, each as JSON text in RFC 8785 form.
    pub allowed: Option<Vec<String>>,
    /// The index of the first child, or 0 without children. Properties are sorted by name, and an
    /// array without a child has items of any type.
    pub first_child: u16,
    pub child_count: u16,
}

impl Node {
    pub const fn new(kind: Kind) -> Self {
        Self {
            name: String::new(),
            kind,
            is_required: false,
            default: None,
            has_unlisted_defaults: false,
            allowed: None,
            first_child: 0,
            child_count: 0,
        }
    }

    pub fn bytes(&self) -> usize {
        let default = self
            .default
            .as_ref()
            .and_then(DeclaredDefault::json)
            .map_or(0, |json| json.len() + VALUE_BYTES);
        let allowed = self.allowed.iter().flatten().map(|value| value.len() + VALUE_BYTES);
        NODE_BYTES + self.name.len() + default + allowed.sum::<usize>()
    }

    pub fn children<'a>(&self, nodes: &'a [Self]) -> &'a [Self] {
        let first = usize::from(self.first_child);
        nodes.get(first..first + usize::from(self.child_count)).unwrap_or_default()
    }
}
