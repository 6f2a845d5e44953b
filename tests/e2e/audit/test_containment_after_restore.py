"""Containment also covers what a restore has only suspended."""

import shutil

from support.deployment.founders import authrai
from support.harness import running_node
from support.people.thief import at, new_key, new_webhook, root_keys


def restore(backup, original, folder):
    """Prepares `folder` for `running_node`, which reads the keys from the file `out`."""
    data = folder / "data"
    data.mkdir(mode=0o700, parents=True)
    shutil.copy(original / "data/secrets.key", data)

    done = authrai("backup", "restore", backup, "--data-dir", data)
    assert done.returncode == 0, done.stderr
    (folder / "out").write_text(done.stdout + (original / "out").read_text())


def lift(node, **suspension):
    response = node.call("POST", "/v1/cluster/suspensions/lift", node.operator_key, json=suspension)
    assert response.ok, response.text


def test_lifting_a_restore_does_not_enable_a_contained_webhook(tmp_path):
    backup = tmp_path / "saved.backup"
    with running_node(tmp_path) as node:
        owner = next(root_keys(node))
        leaked = new_key(owner)
        legitimate = new_webhook(owner)
        planted = new_webhook(leaked)

        done = authrai("backup", "create", backup, "--url", node.url, AUTHRAI_OPERATOR_KEY=node.operator_key)
        assert done.returncode == 0, done.stderr

    restore(backup, tmp_path, tmp_path / "restored")
    with running_node(tmp_path / "restored") as node:
        owner = at(node.url, owner)
        lift(node, api_key_id=owner.id)
        assert not owner.get(planted)["enabled"]

        owner.post(f"{leaked.path}/contain", {}, 200)
        lift(node, all=True)

        assert owner.get(legitimate)["enabled"]
        assert not owner.get(planted)["enabled"]
