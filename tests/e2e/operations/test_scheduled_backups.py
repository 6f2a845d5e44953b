"""`authrai backup create --keep`, run with a key that can only create backups."""

import os
import re

import pytest

from support.harness import run_shell


@pytest.fixture
def run(node, tmp_path):
    """Returns a function that runs a command in `tmp_path` with a backup key."""
    create = "authrai cluster create-operator-key backups --role backup -q"
    created = run_shell(node, create, tmp_path, AUTHRAI_OPERATOR_KEY=node.operator_key)
    assert created.returncode == 0, created.stderr
    return lambda command: run_shell(node, command, tmp_path, AUTHRAI_OPERATOR_KEY=created.stdout.strip())


def back_up(run, keep):
    """Returns the new backup's file name."""
    done = run(f"authrai backup create . --keep {keep}")
    assert done.returncode == 0, done.stderr
    return re.search(r"(authrai-\S+): a backup", done.stdout)[1]


def test_only_this_clusters_oldest_backups_are_deleted(run, tmp_path):
    oldest = back_up(run, keep=2)
    cluster_suffix = oldest.split("-")[-1]
    unrelated = {"manual.backup", f"authrai-0-{cluster_suffix}", "authrai-20200101T000000.000Z-00000000.backup"}
    for name in unrelated:
        (tmp_path / name).touch()

    second = back_up(run, keep=2)
    newest = back_up(run, keep=2)
    assert set(os.listdir(tmp_path)) == unrelated | {second, newest}


def test_a_directory_means_its_newest_backup_unless_it_has_several_clusters(run, tmp_path):
    back_up(run, keep=2)
    newest = back_up(run, keep=2)
    assert f"{newest}: intact" in run("authrai backup verify .").stdout

    (tmp_path / "authrai-20200101T000000.000Z-00000000.backup").touch()
    rejected = run("authrai backup verify .")
    assert rejected.returncode == 66 and "several clusters" in rejected.stderr and newest in rejected.stderr


def test_the_new_backup_is_kept_after_the_clock_went_backward(run, tmp_path):
    first = back_up(run, keep=1)
    (tmp_path / first).rename(tmp_path / first.replace("authrai-2", "authrai-9"))
    assert [back_up(run, keep=1)] == os.listdir(tmp_path)


def test_a_failed_backup_deletes_no_older_one(run, node, tmp_path):
    kept = {back_up(run, keep=2), back_up(run, keep=2)}
    assert run(f"authrai backup create . --keep 1 --url {node.url}/nowhere").returncode != 0
    assert run("authrai backup create . --keep 0").returncode == 64
    assert set(os.listdir(tmp_path)) == kept


def test_only_abandoned_drafts_are_deleted(run, tmp_path):
    for name in (".authrai-partial-running", ".authrai-partial-killed", "notes.txt"):
        (tmp_path / name).touch()
    for name in (".authrai-partial-killed", "notes.txt"):
        os.utime(tmp_path / name, (0, 0))

    assert "no backups" in run("authrai backup verify .").stderr
    assert {back_up(run, keep=1), ".authrai-partial-running", "notes.txt"} == set(os.listdir(tmp_path))
