//! A node's files are accessible only to their owner.

use std::{
    fs,
    os::unix::fs::{PermissionsExt, symlink},
    path::Path,
};

use crate::{
    cluster::recovery::Pair,
    testkit::{
        harness::until_true,
        process::{Node, after, authrai},
    },
};

fn open_to_others(path: &Path, found: &mut Vec<String>) -> usize {
    let mode = fs::symlink_metadata(path).expect("there").permissions().mode() & 0o7777;
    if mode & 0o077 != 0 {
        found.push(format!("{mode:o} {}", path.display()));
    }
    let Ok(entries) = fs::read_dir(path) else { return 1 };
    entries.map(|entry| open_to_others(&entry.expect("an entry").path(), found)).sum::<usize>() + 1
}

/// Returns the command for a node with a umask of 0.
fn without_mask(data_dir: &Path) -> std::process::Command {
    let mut dev = authrai(&["dev", "--data-dir"]);
    dev.arg(data_dir).env("AUTHRAI_STORAGE__SNAPSHOT_EVERY_ENTRIES", "100");
    after("umask 0", &dev)
}

#[tokio::test]
async fn all_data_files_are_accessible_only_to_their_owner() {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    // The directory already exists and is world-readable.
    fs::create_dir(&data).expect("made");
    fs::set_permissions(&data, fs::Permissions::from_mode(0o755)).expect("changed");
    let mut node = Node::spawn(without_mask(&data)).ready().await;
    let api = node.api();
    for number in 0..150 {
        api.agent(&format!("agent {number}")).await;
    }
    until_true("a snapshot", async || {
        fs::read_dir(data.join("snapshots")).is_ok_and(|mut snapshots| snapshots.next().is_some())
    })
    .await;
    let mut open = Vec::new();
    let files = open_to_others(&data, &mut open);
    assert!(files > 8, "only {files} files were checked");
    assert_eq!(open, Vec::<String>::new());
    node.stop();
    let files = open_to_others(&data, &mut open);
    assert!(files > 8 && open.is_empty(), "{open:?}");
}

#[test]
fn a_world_writable_data_directory_is_rejected() {
    let folder = tempfile::tempdir().expect("a folder");
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o1777)).expect("changed");
    let mut node = Node::spawn(without_mask(folder.path()));
    assert_eq!(node.ended().code(), Some(78), "{}", node.log());
    assert!(node.log().contains("is accessible to other users (mode 1777)"), "{}", node.log());
}

/// Rearranges `dir` like a Kubernetes secret mount: each file is group-readable and behind two
/// symlinks.
fn mount(dir: &Path) {
    let names: Vec<_> =
        fs::read_dir(dir).expect("read").flatten().map(|it| it.file_name()).collect();
    fs::create_dir(dir.join("..2026_01_01")).expect("made");
    symlink("..2026_01_01", dir.join("..data")).expect("linked");
    for name in names {
        let (link, target) = (dir.join(&name), Path::new("..data").join(&name));
        fs::set_permissions(&link, fs::Permissions::from_mode(0o440)).expect("changed");
        fs::rename(&link, dir.join(&target)).expect("moved");
        symlink(target, link).expect("linked");
    }
}

#[tokio::test]
async fn a_node_starts_with_secrets_as_kubernetes_mounts_them() {
    let folder = tempfile::tempdir().expect("a folder");
    let (pair, _) = Pair::found(folder.path());
    let (secrets, data) = (folder.path().join("certs"), folder.path().join("node-1"));
    fs::rename(data.join("secrets.key"), secrets.join("secrets.key")).expect("moved");
    mount(&secrets);
    // Kubernetes grants the pod's group access to a volume on every start.
    fs::set_permissions(&data, fs::Permissions::from_mode(0o2770)).expect("changed");
    let mut serve = authrai(&["serve", "--config"]);
    serve.arg(&pair.first).env("AUTHRAI_SECRETS__KEY_FILE", secrets.join("secrets.key"));
    Node::spawn(serve).ready().await.stop();
}
