"""Checks exports and receipts with audit_verifier.py, which shares no code with AuthRAI."""

import base64
import csv
import io
import json
import re
import subprocess
import sys

import pytest
from cryptography.exceptions import InvalidSignature

from programs import audit_verifier
from programs.audit_verifier import canonical, event_hash, verify_receipt

COLUMNS = (
    "seq,id,event,at,actor_type,actor_id,agent_id,token_id,policy_id,request_id,prev_hash,hash,event_json"
).split(",")


def recompute(events):
    """Checks a whole chain, and returns the hash of its last event."""
    previous = "0" * 64
    for position, event in enumerate(events, start=1):
        assert (event["seq"], event["prev_hash"]) == (position, previous)
        previous = event_hash(event).hex()
        assert event["hash"] == previous, f"event {position}"
    return previous


@pytest.fixture(scope="module")
def history(node):
    """Creates events with text that is difficult to encode."""
    for name in ("plain", '=HYPERLINK("x")', 'שלום, "quoted", ümläut 😀', "a,b;c\\d", "a;=1+2|@x, -1"):
        agent = node.agent(name=name, metadata={"z": "1", "ä": "=2", "😀": "3"})
        token = node.token(agent["id"], intent=name)
        node.post("/v1/tokens/revoke", {"token": token["token"]}, 200)
    node.call("DELETE", f"/v1/agents/{agent['id']}")
    return node


def test_the_json_export_recomputes(history):
    events = history.call("GET", "/v1/audit/export?format=json").json()
    names = {event["event"] for event in events}
    assert {"agent.created", "token.issued", "token.revoked", "agent.revoked"} <= names
    head = recompute(events)
    verified = history.call("GET", "/v1/audit/verify").json()
    assert (verified["ok"], verified["head_hash"]) == (True, head)


def test_the_csv_export_recomputes_and_equals_the_json_export(history):
    text = history.call("GET", "/v1/audit/export?format=csv").content.decode()
    rows = list(csv.DictReader(io.StringIO(text, newline="")))
    assert list(rows[0]) == COLUMNS
    events = []
    for row in rows:
        bare = json.loads(row["event_json"])
        assert canonical(bare) == row["event_json"] or "a;=1+2" in canonical(bare)
        assert str(bare["seq"]) == row["seq"] and bare["event"] == row["event"]
        events.append(bare | {"prev_hash": row["prev_hash"], "hash": row["hash"]})
    recompute(events)
    assert events == history.call("GET", "/v1/audit/export").json()


@pytest.mark.parametrize("separator", ",;|\t")
def test_no_cell_is_a_formula_under_any_common_separator(history, separator):
    text = history.call("GET", "/v1/audit/export?format=csv").content.decode()
    quoted = [cell for row in csv.reader(io.StringIO(text, newline=""), delimiter=separator) for cell in row]
    plain = [cell for line in text.splitlines() for cell in line.split(separator)]
    assert [cell for cell in quoted + plain if re.match(r'[ "]*[=+@-]', cell)] == []


def test_a_changed_byte_is_detected(history):
    events = history.call("GET", "/v1/audit/export").json()
    events[2]["request_id"] += "x"
    with pytest.raises(AssertionError, match="event 3"):
        recompute(events)


def test_each_json_line_matches_one_event_of_the_json_export(history):
    *lines, end = history.call("GET", "/v1/audit/export?format=jsonl").content.split(b"\n")
    assert (list(map(json.loads, lines)), end) == (history.call("GET", "/v1/audit/export").json(), b"")


@pytest.fixture(scope="module")
def pinned(history):
    """The log's origin and key."""
    origin = history.call("GET", "/v1/audit/checkpoint").text.split("\n")[0]
    return origin, history.call("GET", "/.well-known/audit-keys").text.split("\n")[0]


def receipt(node, seq, key=None):
    return node.call("GET", f"/v1/audit/proof?seq={seq}", key).content.decode()


def test_the_receipt_of_every_event_proves_it(history, pinned, tmp_path):
    events = history.call("GET", "/v1/audit/export").json()
    assert [verify_receipt(receipt(history, event["seq"]), *pinned) for event in events] == events
    (tmp_path / "receipt").write_bytes(receipt(history, 1).encode())
    printed = subprocess.check_output([sys.executable, audit_verifier.__file__, tmp_path / "receipt", *pinned])
    assert json.loads(printed) == events[0]


def test_a_receipt_proves_no_other_event_and_nothing_about_another_log(history, pinned):
    header, extra, index, rest = receipt(history, 3).split("\n", 3)
    event = json.loads(base64.b64decode(extra.split()[1])) | {"request_id": "forged"}
    for forged, rejection in [(event, "was changed"), (event | {"hash": event_hash(event).hex()}, "lacks the event")]:
        extra = "extra " + base64.b64encode(json.dumps(forged).encode()).decode()
        with pytest.raises(ValueError, match=rejection):
            verify_receipt("\n".join([header, extra, index, rest]), *pinned)
    of_the_cluster = receipt(history, 1, history.operator_key)
    with pytest.raises(ValueError, match="another log"):
        verify_receipt(of_the_cluster, *pinned)
    with pytest.raises(InvalidSignature):
        verify_receipt(re.sub(r"\n\n.+", f"\n\n{pinned[0]}", of_the_cluster, count=1), *pinned)


def test_after_a_rotation_the_old_key_and_the_new_one_prove_a_receipt(history, pinned):
    assert history.call("POST", "/v1/cluster/log-key/rotate", history.operator_key).status_code == 200
    new, old = history.call("GET", "/.well-known/audit-keys").text.splitlines()
    assert old == pinned[1] != new
    assert [verify_receipt(receipt(history, 2), pinned[0], key)["seq"] for key in (old, new)] == [2, 2]
