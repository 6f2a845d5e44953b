//! The response to a key file rotation.

use authrai_node::actors::key_file::rotation::Rotation;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{schema, time};

/// A completed key file rotation.
#[derive(Debug, Serialize, ToSchema)]
pub struct KeyFileRotation {
    /// The version of the key that is now active.
    #[schema(examples(2))]
    key_version: u32,
    /// When the key became active.
    rotated_at: schema::Timestamp,
    /// The voters whose key file has the new key. Copy the file from one of them.
    updated_nodes: Vec<schema::NodeId>,
    /// The voters that did not respond. They fetch the key when they return.
    absent_nodes: Vec<schema::NodeId>,
}

impl From<Rotation> for KeyFileRotation {
    fn from(Rotation { version, at, voters }: Rotation) -> Self {
        Self {
            key_version: version,
            rotated_at: time(at),
            updated_nodes: voters.updated.into_iter().map(schema::NodeId).collect(),
            absent_nodes: voters.absent.into_iter().map(schema::NodeId).collect(),
        }
    }
}
