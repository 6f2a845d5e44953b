"""Attacks self-founding with real processes: while one disk survives, there is never a second cluster.

Set FOUNDING_SEEDS to run more random schedules.
"""

import itertools
import os
import random
import shutil
import tempfile
from pathlib import Path

import pytest
import requests

from support.deployment.founders import Site, authrai, eventually
from support.harness import TIMEOUT_S

nightly = pytest.mark.nightly


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path) as site:
        yield site


def meanwhile(check):
    """Repeats `check` until a lone founder has logged its second reminder, after dozens of attempts to found."""
    with tempfile.TemporaryDirectory() as folder, Site(Path(folder)) as lone:

        def is_over():
            check()
            return lone.log(1).count("waiting to found") >= 2

        lone.start(1)
        eventually(is_over, lambda: "the lone founder logs no reminders")


def assert_stay_out(site, *nodes):
    def check():
        assert not [n for n in nodes if site.serves(n)]

    meanwhile(check)


def test_three_empty_nodes_found_one_cluster_and_replace_a_lost_disk(site):
    site.found()
    site.wipe(1)
    site.start(1)
    site.wait_for_log(1, "authrai cluster replace 1")
    assert not site.serves(1)
    site.replace(1)


@nightly
@pytest.mark.parametrize("order", list(itertools.permutations((1, 2, 3))), ids=str)
def test_founding_waits_for_the_last_voter_in_any_order(site, order):
    *early, last = order
    for n in early:
        site.start(n)
        site.wait_for_log(n, "waiting", site.peers[last])
    for n in early:
        assert requests.get(f"{site.urls[n]}/healthz", timeout=TIMEOUT_S).ok
        assert not site.serves(n)
    site.start(last)
    site.wait_until_complete()


def files_of(site):
    return sum(len(files) for n in site.voters for _, _, files in os.walk(site.folder / f"node-{n}"))


@nightly
@pytest.mark.parametrize("seed", range(int(os.environ.get("FOUNDING_SEEDS", "24"))))
def test_no_schedule_of_faults_founds_a_second_cluster(site, seed):
    rng = random.Random(seed)
    # With even seeds, only one node ever loses its disk, so the cluster must also recover.
    wipeable = rng.sample(site.voters, 1 + seed % 2)
    site.start(*rng.sample(site.voters, 3))
    for _ in range(rng.randrange(4, 16)):
        # Founding takes milliseconds, so most faults strike as soon as a node has written a few more files.
        goal = files_of(site) + rng.choice([1, 1, 2, 3, 5, 1000])
        for poll in range(rng.choice([200, 3000])):
            if files_of(site) >= goal:
                break
            if poll % 100 == 99 and (serving := [n for n in site.voters if site.serves(n)]) and not site.marker:
                site.write(serving[0])
        fault = rng.choice([site.kill, site.pause, site.wipe, site.wipe])
        victim = rng.choice(wipeable if fault == site.wipe else site.voters)
        print(fault.__name__, victim, "at", files_of(site), "files")
        fault(victim)
        site.start(*(n for n in site.voters if rng.random() < 0.7))

    site.start(*site.voters)
    if len(wipeable) == 2:
        meanwhile(lambda: [site.serves(n) for n in site.voters])
        return
    (n,) = wipeable
    eventually(lambda: site.serves(n) or "cluster replace" in site.log(n), lambda: f"node {n} is stuck")
    if not site.serves(n):
        site.replace(n)
    site.wait_until_complete()


@nightly
@pytest.mark.parametrize("survivor", [1, 3])
def test_two_wiped_nodes_never_found_or_serve(site, survivor):
    site.found()
    wiped = [n for n in site.voters if n != survivor]
    site.kill(survivor)
    site.wipe(*wiped)
    site.start(*wiped)
    assert_stay_out(site, *wiped)
    site.start(survivor)
    assert_stay_out(site, *site.voters)


@nightly
def test_wiped_voters_found_no_new_cluster_while_a_listed_learner_has_its_disk(tmp_path):
    with Site(tmp_path, learners=[4]) as site:
        site.found()
        site.kill(4)
        site.wipe(1, 2, 3)
        site.start(1, 2, 3)
        site.wait_for_log(1, "waiting to found the cluster: node 4")
        assert_stay_out(site, 1, 2, 3)
        site.start(4)
        assert_stay_out(site, 1, 2, 3)
        site.wipe(1, 2, 3, 4)
        # This also shows that the other tests would notice a second cluster.
        with pytest.raises(AssertionError, match="second cluster"):
            site.found()


@nightly
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_wiped_node_votes_only_after_each_replacement(site, role):
    site.found()
    leader = site.leader()
    lost = leader if role == "leader" else leader % 3 + 1
    kept, stopped = (n for n in site.voters if n != lost)
    for _ in range(2):
        site.wipe(lost)
        site.start(lost)
        site.wait_for_log(lost, f"authrai cluster replace {lost}")
        site.kill(stopped)
        assert not site.write(kept), "the wiped node completed a quorum"
        assert_stay_out(site, lost)
        assert not site.write(kept), "the wiped node completed a quorum"

        site.start(stopped)
        site.replace(lost)
        site.kill(stopped)
        eventually(lambda: site.write(kept), lambda: "the replaced node does not vote")
        site.start(stopped)
        site.wait_until_complete()


@nightly
def test_the_cluster_outlives_all_of_its_first_disks_and_its_first_key_file(site):
    site.found()
    rotated = site.operate(1, "rotate-key-file", "--yes")
    assert rotated.returncode == 0, rotated.stderr
    for n in site.voters:
        site.wipe(n)
        site.start(n)
        site.replace(n)
    site.kill(*site.voters)
    site.found()
    keys = {(site.folder / f"node-{n}/secrets.key").read_bytes() for n in site.voters}
    assert len(keys) == 1 and (site.certs / "secrets.key").read_bytes() not in keys


@nightly
def test_the_old_disk_of_a_replaced_node_never_votes_again(site):
    site.found()
    site.kill(3)
    (site.folder / "node-3").rename(site.folder / "old")
    site.start(3)
    site.replace(3)
    site.wipe(3)
    (site.folder / "old").rename(site.folder / "node-3")
    site.kill(2)
    site.start(3)
    meanwhile(lambda: None)
    assert not site.write(1), "the old disk completed a quorum"


@nightly
def test_replace_rejects_a_running_node(site):
    site.found()
    leader = site.leader()
    for n in (leader, leader % 3 + 1):
        done = site.operate(6 - leader - (leader % 3 + 1), "replace", n, "--yes")
        assert done.returncode != 0 and "running" in done.stderr, done.stderr
    site.wait_until_complete()


@nightly
def test_replace_never_promotes_a_learner(tmp_path):
    with Site(tmp_path, learners=[4]) as site:
        site.found()
        site.kill(4)
        # Only node 4 restarts with this list.
        site.voters, site.learners = [1, 2, 3, 4], []
        site.start(4)
        site.wait_for_log(4, "a learner's certificate")

        site.kill(4)
        site.certify(4)
        site.start(4)
        eventually(lambda: (4, False) in requests_of(site), lambda: site.status(1))
        assert "is a learner that asks for a vote" in site.operate(1, "status").stdout
        assert "still running" in site.operate(1, "replace", 4, "--yes").stderr

        site.wipe(4)
        site.start(4)
        site.wait_for_log(4, "a certificate for the member's role")
        assert [it["id"] for it in site.status(1)["members"] if it["voter"]] == [1, 2, 3]


def requests_of(site):
    """Returns the id of each waiting node, and whether it asks for a member's place."""
    return [(it["id"], it["replaces"]) for it in site.status(1)["waiting"]]


def second_certificate(site, n):
    """Returns another certificate and key for node `n`, from the same CA."""
    other = shutil.copytree(site.certs, site.folder / "other")
    (other / f"node-{n}.pem").unlink()
    assert authrai("cluster", "certs", "--out", other, "--nodes", n).returncode == 0
    return {f"node_{n}_pem": other / f"node-{n}.pem", f"node_{n}_key": other / f"node-{n}.key"}


@nightly
def test_an_unlisted_certificate_neither_founds_nor_replaces_a_node(site):
    impostor = second_certificate(site, 3)
    site.start(1, 2)
    site.start(3, **impostor)
    site.wait_for_log(1, "certificate", site.peers[3])
    assert_stay_out(site, 1, 2, 3)

    site.wipe(3)
    site.found()
    site.wipe(3)
    site.start(3, **impostor)
    done = site.operate(1, "replace", 3, "--yes")
    assert done.returncode != 0, done.stdout
    assert_stay_out(site, 3)


@nightly
def test_a_node_is_not_admitted_by_listing_itself(site):
    site.found()
    site.start(4, voters=[1, 2, 3, 4])
    site.wait_for_log(4, "authrai cluster admit 4")
    assert_stay_out(site, 4)
    assert [it["id"] for it in site.status(1)["members"]] == [1, 2, 3]


@nightly
@pytest.mark.parametrize("setting", ["key_file", "operator_key_hash_file", "members"])
def test_founders_that_disagree_say_why_and_found_once_it_is_fixed(site, setting):
    other = site.folder / "other"
    assert authrai("cluster", "certs", "--out", other).returncode == 0
    differences = {
        "key_file": {"secrets_key": other / "secrets.key"},
        "operator_key_hash_file": {"operator_hash": other / "operator.hash"},
        "members": {"voters": [1, 2, 3, 4]},
    }
    site.start(1, 2)
    site.start(3, **differences[setting])
    for n in site.voters:
        site.wait_for_log(n, f"founding.{setting}")
    assert_stay_out(site, 1, 2, 3)
    site.kill(3)
    site.found()


@nightly
@pytest.mark.parametrize("role", ["learners", "voters"])
def test_a_listed_node_is_admitted_once(site, role):
    site.found()
    getattr(site, role).append(4)
    site.certify(4)
    for n in (1, 2, 3):
        site.kill(n)
        site.start(n)
    site.found()
    assert site.events("node_admitted").count(4) == 1

    site.wipe(4)
    site.start(4)
    assert_stay_out(site, 4)
    site.replace(4)

    removed = site.operate(1, "remove", 4, "--yes")
    assert removed.returncode == 0, removed.stderr
    site.wipe(4)
    site.start(4)
    site.wait_for_log(4, "removed")
    assert [it["id"] for it in site.status(1)["members"]] == [1, 2, 3]
