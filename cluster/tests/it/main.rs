//! Tests with real nodes and files: a single node, an in-process cluster, and child processes that
//! are killed, hit disk failures or run out of file descriptors.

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
mod versions;
