"""Bytes per event and per token in each storage location, as used in docs/sizing.md."""

from __future__ import annotations

import time
from pathlib import Path

from disk import settled_bytes
from figures import Row, Spread, Unit
from node import Node
from progress import say
from session import Session
from store import CALM_S, RECORD_KEPT_S
from tenant import Tenant

#: The number of tokens in each step.
TOKENS = 65_536
#: A lifetime so short that only a token's event remains.
TTL_S = 1
ARCHIVE_EVERY_S = 20


def per_token(session: Session) -> list[Row]:
    """Measures the growth from expired tokens, and then from live tokens."""
    archive = session.directory / "sizes-archive"
    archive.mkdir()
    node = session.node("sizes")
    node.start(wrapper=["env", f"AUTHRAI_AUDIT__ARCHIVE_EVERY={ARCHIVE_EVERY_S}s"])
    node.operator.call("PATCH", "/v1/cluster/settings", {"archive_url": archive.as_uri()})
    tenant = Tenant(node, session.client)
    empty = _sizes(node, archive)
    say("issuing tokens, and waiting until their records are gone")
    requests = tenant.issue_requests(TTL_S, with_key=False)
    expired = len(session.client.responses(node.port, requests, TOKENS, node.directory / "responses"))
    time.sleep(TTL_S + RECORD_KEPT_S + CALM_S)
    with_events = _sizes(node, archive)
    tenant.fill(TOKENS)
    with_tokens = _sizes(node, archive)
    node.stop()
    event = {place: (with_events[place] - empty[place]) / expired for place in empty}
    record = (with_tokens["a backup"] - with_events["a backup"]) / tenant.count - event["a backup"]
    rows = [_row(f"An event in {place}", size) for place, size in event.items()]
    return [*rows, _row("The record of a token in a backup", record)]


def _sizes(node: Node, archive: Path) -> dict[str, int]:
    """Returns the bytes in each location, once the archive has all events."""
    archived = settled_bytes(archive, quiet_s=ARCHIVE_EVERY_S + CALM_S, max_s=120)
    backup = node.directory / "backup"
    node.operate("backup", "create", backup)
    size = backup.stat().st_size
    backup.unlink()
    return {
        "the journal": settled_bytes(node.data / "journal", quiet_s=1),
        "the archive": archived,
        "a backup": size,
    }


def _row(what: str, size: float) -> Row:
    return Row(what, Spread([size], Unit.BYTES))
