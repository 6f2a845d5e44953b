//! Clusters of real processes: failover, leases, upgrades, backups and recovery.

pub mod backup;
pub mod backup_pruned;
mod calls;
mod cascading_revocation;
mod certificates;
mod checked_rules;
mod clock;
mod evidence;
mod failover;
mod hanging_disk;
mod key_file;
mod leases;
mod lost_operator_key;
pub mod recovery;
mod settings;
mod staleness;
mod stopped_node;
mod without_quorum;
