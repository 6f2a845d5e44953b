//! Builds a signature breadth-first, so that size limits truncate the deepest levels.

use std::collections::VecDeque;

use serde_json::Value;

use super::{
    literal,
    node::{DeclaredDefault, Kind, NODE_BYTES, Node},
    reader::Reader,
    shape::{Shape, Source},
};
use crate::limits;

/// A node whose children have not been added yet.
struct Parent<'a> {
    index: usize,
    depth: usize,
    shape: Shape<'a>,
}

struct Child<'a> {
    node: Node,
    shape: Shape<'a>,
}

/// Builds the nodes of the signature for `schema`. Their total size is at most `max_bytes`, except
/// that the root node is always included.
pub(super) fn reduce(schema: &Value, max_bytes: usize) -> Vec<Node> {
    let mut reader = Reader::new(schema);
    let shape = reader.read_root();
    let mut nodes = vec![Node::new(shape.kind())];
    let mut room = max_bytes.saturating_sub(NODE_BYTES);

    let mut parents = VecDeque::from([Parent { index: 0, depth: 0, shape }]);
    while let Some(Parent { index, depth, shape }) = parents.pop_front() {
        nodes[index].has_unlisted_defaults = shape.has_unlisted_defaults;

        let available = if depth < limits::SIGNATURE_DEPTH_MAX { room } else { 0 };
        let Some(children) = children(&mut reader, &shape, available) else {
            nodes[index].has_unlisted_defaults |= reader.defaults.find(shape.children()).any();
            // The properties were dropped, so the object must accept any name.
            if nodes[index].kind == Kind::ClosedObject {
                nodes[index].kind = Kind::OpenObject;
            }
            continue;
        };
        if children.is_empty() {
            continue;
        }

        // The size limit keeps the number of nodes far below `u16::MAX`.
        nodes[index].first_child = nodes.len() as u16;
        nodes[index].child_count = children.len() as u16;
        for Child { node, shape } in children {
            room -= node.bytes();
            parents.push_back(Parent { index: nodes.len(), depth: depth + 1, shape });
            nodes.push(node);
        }
    }
    nodes
}

/// Reads an object's properties or an array's item. Returns `None` if they do not fit in `room`, or
/// if the value does not have a single known type.
fn children<'a>(reader: &mut Reader<'a>, shape: &Shape<'a>, room: usize) -> Option<Vec<Child<'a>>> {
    let mut children = Vec::new();
    match shape.kind() {
        Kind::ClosedObject | Kind::OpenObject => {
            let names: usize = shape.properties.keys().map(|name| NODE_BYTES + name.len()).sum();
            if names > room {
                return None;
            }
            for (name, source) in &shape.properties {
                let mut property = read_child(reader, source);
                property.node.name = (*name).to_owned();
                property.node.is_required = shape.required.contains(name);
                property.node.default = property.shape.default.take();
                children.push(property);
            }
        }
        Kind::Array if room < NODE_BYTES => return None,
        Kind::Array => {
            children.extend(shape.item.as_ref().map(|source| read_child(reader, source)));
        }
        Kind::Dyn => return None,
        Kind::Bool | Kind::Integer | Kind::Number | Kind::String => {}
    }

    // If the children do not fit, drop their enums first, which only help to find mistakes in
    // rules. Drop their default values next. Names are always kept.
    if bytes(&children) > room {
        for child in &mut children {
            child.node.allowed = None;
        }
    }
    if bytes(&children) > room {
        for default in children.iter_mut().filter_map(|child| child.node.default.as_mut()) {
            *default = DeclaredDefault::Unknown;
        }
    }
    Some(children)
}

fn read_child<'a>(reader: &mut Reader<'a>, source: &Source<'a>) -> Child<'a> {
    let shape = reader.read(source);
    let mut node = Node::new(shape.kind());
    if matches!(node.kind, Kind::Bool | Kind::Integer | Kind::Number | Kind::String) {
        node.allowed = shape.allowed.as_deref().and_then(literal::enum_texts);
    }
    Child { node, shape }
}

fn bytes(children: &[Child<'_>]) -> usize {
    children.iter().map(|child| child.node.bytes()).sum()
}
