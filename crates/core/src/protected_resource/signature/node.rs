//! One node of the tree that a signature stores.

use serde::{Deserialize, Serialize};

use crate::codec::stored_tags;

/// What a node counts toward a signature's size, in addition to its strings.
pub const NODE_BYTES: usize = 12;
/// What an enum value counts toward a signature's size, in addition to its text.
const ENUM_VALUE_BYTES: usize = 2;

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

/// The arguments object, a property, or an array's item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// Empty unless the node is a property.
    pub name: String,
    pub kind: Kind,
    pub is_required: bool,
    /// JSON text in RFC 8785 form.
    pub default: Option<String>,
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
            allowed: None,
            first_child: 0,
            child_count: 0,
        }
    }

    pub fn bytes(&self) -> usize {
        let default = self.default.as_ref().map_or(0, String::len);
        let allowed = self.allowed.iter().flatten().map(|value| value.len() + ENUM_VALUE_BYTES);
        NODE_BYTES + self.name.len() + default + allowed.sum::<usize>()
    }

    pub fn children<'a>(&self, nodes: &'a [Self]) -> &'a [Self] {
        let first = usize::from(self.first_child);
        nodes.get(first..first + usize::from(self.child_count)).unwrap_or_default()
    }
}
