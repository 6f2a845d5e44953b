//! The type of a term, once the tool is known.

use std::fmt;

use authrai_core::protected_resource::{ObjectType, Property, Type};

use crate::condition::Shape;

#[derive(Clone)]
pub struct Value<'a> {
    pub ty: Ty<'a>,
    /// The argument's declaration, if the value is an argument.
    pub declaration: Option<Property<'a>>,
}

#[derive(Clone)]
pub enum Ty<'a> {
    /// The term has a type error or is never evaluated. Suppresses further errors about it.
    Skipped,
    /// The tool's schema does not declare this value.
    Undeclared,
    /// Declared to be of any type.
    Dyn,
    Bool,
    Int,
    Double,
    /// An int or a double, depending on how the caller writes it.
    Number,
    String,
    Timestamp,
    Duration,
    List(Box<Value<'a>>),
    Object(ObjectType<'a>),
    /// `agent.metadata`.
    Map,
}

impl<'a> From<Ty<'a>> for Value<'a> {
    fn from(ty: Ty<'a>) -> Self {
        Self { ty, declaration: None }
    }
}

impl<'a> From<Property<'a>> for Value<'a> {
    fn from(property: Property<'a>) -> Self {
        Self { ty: property.ty().into(), declaration: Some(property) }
    }
}

impl<'a> From<Type<'a>> for Ty<'a> {
    fn from(ty: Type<'a>) -> Self {
        match ty {
            Type::Dyn => Self::Dyn,
            Type::Bool => Self::Bool,
            Type::Integer => Self::Int,
            Type::Number => Self::Number,
            Type::String => Self::String,
            Type::Array(array) => Self::list_of(array.item()),
            Type::Object(object) => Self::Object(object),
        }
    }
}

impl From<Shape> for Ty<'_> {
    fn from(shape: Shape) -> Self {
        match shape {
            Shape::Bool => Self::Bool,
            Shape::Int => Self::Int,
            Shape::Double => Self::Double,
            Shape::Timestamp => Self::Timestamp,
            Shape::Duration => Self::Duration,
            Shape::Text(_) => Self::String,
            Shape::List(_, item) => Self::list_of(item.map_or(Self::Dyn, |item| (*item).into())),
            Shape::Map(..) => Self::Map,
            Shape::Dynamic(..) => Self::Dyn,
        }
    }
}

impl<'a> Ty<'a> {
    /// Returns a shape that the same functions accept. Its size is irrelevant.
    pub const fn shape(&self) -> Shape {
        match self {
            Self::Skipped | Self::Undeclared | Self::Dyn => Shape::json(0),
            Self::Bool => Shape::Bool,
            Self::Int => Shape::Int,
            Self::Double | Self::Number => Shape::Double,
            Self::Timestamp => Shape::Timestamp,
            Self::Duration => Shape::Duration,
            Self::String => Shape::Text(0),
            Self::List(_) => Shape::List(0, None),
            Self::Object(_) | Self::Map => Shape::metadata(),
        }
    }

    pub fn list_of(item: impl Into<Value<'a>>) -> Self {
        Self::List(Box::new(item.into()))
    }

    pub const fn is_number(&self) -> bool {
        matches!(self, Self::Int | Self::Double | Self::Number)
    }

    /// Whether the type is unknown, in which case any operation on the value is accepted.
    pub const fn is_unknown(&self) -> bool {
        matches!(self, Self::Skipped | Self::Undeclared | Self::Dyn)
    }

    /// Returns the common type of the two, or `None` if there is none. Two values are comparable if
    /// and only if they have a common type.
    pub fn join(&self, other: &Self) -> Option<Self> {
        Some(match (self, other) {
            (Self::Skipped, _) | (_, Self::Skipped) => Self::Skipped,
            (Self::Undeclared, _) | (_, Self::Undeclared) => Self::Undeclared,
            (Self::List(left), Self::List(right)) => Self::list_of(left.ty.join(&right.ty)?),
            (Self::Dyn, _) | (_, Self::Dyn) => Self::Dyn,
            (Self::Object(_) | Self::Map, Self::Object(_)) | (Self::Object(_), Self::Map) => {
                Self::Dyn
            }
            _ if std::mem::discriminant(self) == std::mem::discriminant(other) => self.clone(),
            _ if self.is_number() && other.is_number() => Self::Number,
            _ => return None,
        })
    }

    const fn noun(&self) -> &'static str {
        match self {
            Self::Skipped | Self::Undeclared | Self::Dyn => "value",
            Self::Bool => "bool",
            Self::Int => "integer",
            Self::Double => "double",
            Self::Number => "number",
            Self::String => "string",
            Self::Timestamp => "timestamp",
            Self::Duration => "duration",
            Self::List(_) => "list",
            Self::Object(_) => "object",
            Self::Map => "map",
        }
    }
}

/// Shows the type with its article, as in `a list of strings`.
impl fmt::Display for Ty<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Int | Self::Object(_) => write!(f, "an {}", self.noun()),
            Self::List(item) if !item.ty.is_unknown() => write!(f, "a list of {}s", item.ty.noun()),
            _ => write!(f, "a {}", self.noun()),
        }
    }
}
