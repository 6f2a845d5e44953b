//! A tool's signature: the part of its JSON Schema that rules are checked against.
//!
//! A signature records each argument's name, type, enum values and default, and whether it is
//! required. It also records whether each object is *open*, meaning that it accepts undeclared
//! names. Full validation is left to the server that runs the tool.

mod assumed;
mod export;
mod keywords;
mod literal;
mod names;
mod node;
mod reader;
mod reduce;
mod shape;
#[cfg(test)]
mod tests;
mod types;
mod unread;

use std::sync::Arc;

pub use assumed::AssumedDefault;
pub use names::UnlistedName;
pub use node::DeclaredDefault;
use serde::{Deserialize, Serialize};
use serde_json::Value;
pub use types::{ObjectType, Property, Type};

use self::node::{Kind, Node};
use crate::limits;

/// The declared arguments of a tool. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signature {
    /// A tree in breadth-first order. It is flat so that decoding never recurses.
    nodes: Arc<[Node]>,
}

/// The value given as a tool's schema is not a JSON object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    r#"must be a JSON Schema object, such as {{"properties": {{"order": {{"type": "integer"}}}}}}"#
)]
pub struct SchemaError;

impl Signature {
    /// Reduces a JSON Schema to a signature, in time linear in the schema's size.
    ///
    /// Parts that cannot be reduced or that exceed a limit become [`Type::Dyn`] or an open object.
    /// The deepest levels are dropped first. If a default cannot be kept, it is recorded as
    /// [`DeclaredDefault::Unknown`].
    ///
    /// # Errors
    ///
    /// If `schema` is not an object.
    pub fn from_schema(schema: &Value) -> Result<Self, SchemaError> {
        if !schema.is_object() {
            return Err(SchemaError);
        }
        Ok(Self { nodes: reduce::reduce(schema, limits::SIGNATURE_MAX_BYTES).into() })
    }

    /// Returns a JSON Schema that reduces to this signature.
    pub fn to_schema(&self) -> Value {
        export::schema(self.arguments())
    }

    /// Returns the type of the arguments, which is always an object.
    pub fn root(&self) -> Type<'_> {
        self.arguments().ty()
    }

    /// Returns the declaration of the arguments object.
    pub fn arguments(&self) -> Property<'_> {
        Property::root(&self.nodes)
    }

    /// Returns a copy of the signature, dropping the deepest levels until it fits in `max_bytes`.
    pub(super) fn truncated(&self, max_bytes: usize) -> Self {
        Self { nodes: reduce::reduce(&self.to_schema(), max_bytes).into() }
    }

    /// Returns the size charged against signature limits, an upper bound on the stored size.
    pub(super) fn bytes(&self) -> usize {
        self.nodes.iter().map(Node::bytes).sum()
    }

    /// Whether the nodes form a tree that is within the limits. [`Self::from_schema`] guarantees
    /// this, but a signature decoded from a command could contain anything.
    pub(super) fn is_well_formed(&self) -> bool {
        if !matches!(self.root(), Type::Object(_)) || self.bytes() > limits::SIGNATURE_MAX_BYTES {
            return false;
        }

        // The depth of each node, by index. A node's entry is added when its parent is visited.
        let mut depths = vec![0];
        for (index, node) in self.nodes.iter().enumerate() {
            let Some(&depth) = depths.get(index) else { return false };
            if node.child_count == 0 {
                continue;
            }

            let children = node.children(&self.nodes);
            let fits_kind = match node.kind {
                Kind::Array => children.len() == 1,
                Kind::ClosedObject | Kind::OpenObject => {
                    children.is_sorted_by(|left, right| left.name < right.name)
                }
                Kind::Dyn | Kind::Bool | Kind::Integer | Kind::Number | Kind::String => false,
            };
            let is_next = usize::from(node.first_child) == depths.len();
            if !fits_kind || !is_next || depth == limits::SIGNATURE_DEPTH_MAX {
                return false;
            }
            depths.resize(depths.len() + usize::from(node.child_count), depth + 1);
        }
        depths.len() == self.nodes.len()
    }
}
