//! Tests of real nodes and their files: a single node, a cluster in one process, and nodes that are killed,
//! whose disk fails, or that lack file descriptors, in processes of their own.

mod backup;
mod cluster;
mod damage;
mod descriptors;
mod inject;
mod kill;
mod node;
mod skipping;
mod start;
mod stopped;
mod support;
mod toy;
