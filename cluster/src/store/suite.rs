//! Runs the engine's storage conformance suite against this implementation.

use std::any::Any;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use tempfile::TempDir;

use super::apply::{Apply, Stores};
use super::data_dir::DataDir;
use super::database::Store;
use super::journal::JournalShared;
use super::log::Log;
use super::log::state::LogShared;
use super::progress::Progress;
use super::skips::Skips;
use super::snapshot::Snapshots;
use crate::base::environment::rows::Tree;
use crate::base::environment::tasks::Tasks;
use crate::base::fatal::FatalCell;
use crate::base::types::TypeConfig;
use crate::node::state::members::Members;
use crate::store::log::writer;
use crate::toy::Counter;

/// Opens a log and a state machine on the store in `dir`.
pub(crate) fn open(dir: &Path) -> (Log, Apply<Counter>, Arc<Store>) {
    let (dir, tasks) = (&DataDir::system(dir), Tasks::default());
    let fatal = FatalCell::default();
    let store = Arc::new(Store::open(dir, 64 << 20).expect("opens"));
    let snapshots = Arc::new(Snapshots::open(dir, [1; 16]).expect("opens"));
    let (shared, metadata) = LogShared::open(dir, store.clone(), fatal.clone()).expect("opens");
    let shared = Arc::new(shared);
    let (writer, _) = writer::spawn(&tasks, shared.clone(), metadata);
    let journal = Arc::new(JournalShared::open(dir, 1 << 20).expect("opens"));
    let skips = Skips::open(dir, &store, &[]).expect("opens");
    let mut apply = Apply::new(
        Counter::default(),
        Stores {
            dir: dir.clone(),
            store: store.clone(),
            journal,
            snapshots,
            writer: writer.clone(),
            skips,
        },
        Arc::new(Progress::default()),
        Arc::new(Members::new(1, BTreeSet::new())),
        fatal,
        tasks,
    );
    apply.restore_newest().expect("restores");
    (Log { shared, writer }, apply, store)
}

/// Returns the sled tree behind `tree`, for tests that corrupt it.
pub(crate) fn sled(tree: &Tree) -> &sled::Tree {
    (tree.as_ref() as &dyn Any).downcast_ref().expect("a tree of sled")
}

struct Builder;

impl StoreBuilder<TypeConfig, Log, Apply<Counter>, TempDir> for Builder {
    async fn build(&self) -> Result<(TempDir, Log, Apply<Counter>), StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().expect("a directory");
        let (log, apply, _) = open(dir.path());
        Ok((dir, log, apply))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn engine_storage_suite_passes() {
    Suite::test_all(Builder).await.expect("passes");
}
