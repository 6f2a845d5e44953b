//! Borrowed views of a signature.

use std::fmt;

use super::node::{DeclaredDefault, Kind, Node};

static DYN: Node = Node::new(Kind::Dyn);

/// Describes any member or item of a value that has unlisted defaults.
static UNKNOWN: Node = Node {
    name: String::new(),
    kind: Kind::Dyn,
    is_required: false,
    default: Some(DeclaredDefault::Unknown),
    has_unlisted_defaults: true,
    allowed: None,
    first_child: 0,
    child_count: 0,
};

/// The declared type of a value. Any value may also be `null`.
#[derive(Debug, Clone, Copy)]
pub enum Type<'a> {
    /// Unknown: the schema allows several types, or could not be reduced.
    Dyn,
    Bool,
    Integer,
    /// An integer or a fraction.
    Number,
    String,
    /// Holds the array's own declaration. [`Property::item`] returns that of its items.
    Array(Property<'a>),
    Object(ObjectType<'a>),
}

/// Writes the type's name in JSON Schema, or `dyn`.
impl fmt::Display for Type<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Dyn => "dyn",
            Self::Bool => "boolean",
            Self::Integer => "integer",
            Self::Number => "number",
            Self::String => "string",
            Self::Array(_) => "array",
            Self::Object(_) => "object",
        })
    }
}

/// The type of an object.
#[derive(Debug, Clone, Copy)]
pub struct ObjectType<'a>(Property<'a>);

impl<'a> ObjectType<'a> {
    /// Whether the object may have names that it does not list.
    pub fn is_open(self) -> bool {
        self.0.node.kind == Kind::OpenObject
    }

    /// Returns the listed property with exactly this name.
    pub fn get(self, name: &str) -> Option<Property<'a>> {
        let children = self.0.children();
        let index = children.binary_search_by(|child| child.name.as_str().cmp(name)).ok()?;
        Some(Property { nodes: self.0.nodes, node: &children[index] })
    }

    /// Returns the listed properties, sorted by name.
    pub fn properties(self) -> impl Iterator<Item = (&'a str, Property<'a>)> {
        let nodes = self.0.nodes;
        self.0.children().iter().map(move |node| (node.name.as_str(), Property { nodes, node }))
    }
}

/// The arguments object, an object's property, or an array's item.
#[derive(Debug, Clone, Copy)]
pub struct Property<'a> {
    nodes: &'a [Node],
    node: &'a Node,
}

impl<'a> Property<'a> {
    /// Returns the root of `nodes`.
    pub(super) fn root(nodes: &'a [Node]) -> Self {
        Self { nodes, node: nodes.first().unwrap_or(&DYN) }
    }

    /// Returns the declaration of a value that no schema describes.
    pub fn undeclared() -> Self {
        Self::root(&[])
    }

    /// Returns the declaration of the member `name`, or an untyped placeholder if the signature
    /// does not list such a member.
    #[must_use]
    pub fn member(self, name: &str) -> Self {
        let Type::Object(object) = self.ty() else { return self.unlisted() };
        object.get(name).unwrap_or_else(|| self.unlisted())
    }

    /// Returns the declaration of this array's items, or an untyped placeholder if the signature
    /// does not declare any. An item is never marked as required.
    #[must_use]
    pub fn item(self) -> Self {
        match self.children().first() {
            Some(node) if self.node.kind == Kind::Array => Self { node, ..self },
            Some(_) | None => self.unlisted(),
        }
    }

    fn unlisted(self) -> Self {
        Self { node: if self.has_unlisted_defaults() { &UNKNOWN } else { &DYN }, ..self }
    }

    /// Returns the declared type.
    pub fn ty(self) -> Type<'a> {
        match self.node.kind {
            Kind::Dyn => Type::Dyn,
            Kind::Bool => Type::Bool,
            Kind::Integer => Type::Integer,
            Kind::Number => Type::Number,
            Kind::String => Type::String,
            Kind::Array => Type::Array(self),
            Kind::ClosedObject | Kind::OpenObject => Type::Object(ObjectType(self)),
        }
    }

    /// Whether the schema requires the property. The node does not enforce that.
    pub fn is_required(self) -> bool {
        self.node.is_required
    }

    /// Returns the declared default. A `null` does not count as one.
    pub fn default(self) -> Option<&'a DeclaredDefault> {
        self.node.default.as_ref()
    }

    /// Whether the schema declares defaults for nested members that the signature omits.
    pub fn has_unlisted_defaults(self) -> bool {
        self.node.has_unlisted_defaults
    }

    /// Returns the enum's values other than `null`, each as JSON text in RFC 8785 form.
    pub fn allowed(self) -> Option<&'a [String]> {
        self.node.allowed.as_deref()
    }

    pub(super) fn children(self) -> &'a [Node] {
        self.node.children(self.nodes)
    }
}
