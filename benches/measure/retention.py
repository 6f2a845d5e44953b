"""Three nodes at a constant rate, with retention and an archive: whether their usage levels off."""

from __future__ import annotations

import time
from dataclasses import dataclass
from statistics import mean

from client import result
from cluster import Cluster
from disk import occupied_bytes
from figures import Row, Spread, Unit, compared, limited
from many import SLED_MAX_MB
from process import resident_bytes
from progress import say
from session import Session
from tenant import Tenant

RATE = 2_000
TTL_S = 10
RETENTION_S, ARCHIVE_EVERY_S = 30, 10
#: The first third of a run must outlast both the retention period and a token's record.
SECONDS = 360
SAMPLE_EVERY_S = 2
#: The allowed growth from the second third to the last. Unbounded growth would be 67%.
GROWTH_MAX = 1.1


@dataclass(frozen=True)
class Sample:
    """The largest size of any node, in bytes."""

    sled: int
    disk_outside_sled: int
    memory: int

    @classmethod
    def of(cls, nodes: Cluster) -> Sample:
        return cls(
            sled=max(occupied_bytes(data / "store") for data in nodes.data),
            disk_outside_sled=max(occupied_bytes(data) - occupied_bytes(data / "store") for data in nodes.data),
            memory=max(map(resident_bytes, nodes.pids)),
        )


def _cluster(session: Session) -> Cluster:
    """Starts three nodes with a retention and an archive."""
    archive = session.directory / "retention-archive"
    archive.mkdir()
    settings = {
        "AUTHRAI_AUDIT__RETENTION": f"{RETENTION_S}s",
        "AUTHRAI_AUDIT__ARCHIVE_URL": archive.as_uri(),
        "AUTHRAI_AUDIT__ARCHIVE_EVERY": f"{ARCHIVE_EVERY_S}s",
    }
    return session.nodes("retention", settings)


def _sample(nodes: Cluster, seconds: int) -> list[Sample]:
    """Measures the nodes repeatedly for this long."""
    samples, end = [], time.monotonic() + seconds
    while time.monotonic() < end:
        samples.append(Sample.of(nodes))
        if len(samples) % 15 == 0:
            say(str(samples[-1]))
        time.sleep(SAMPLE_EVERY_S)
    return samples


def constant_rate(session: Session) -> list[Row]:
    """Compares the last third of a run with the second one."""
    seconds = session.selection.seconds or SECONDS
    nodes = _cluster(session)
    requests = Tenant(nodes, session.client).issue_requests(TTL_S, with_key=True).expanded(RATE * seconds)
    running = session.client.start(nodes.port, requests, connections=128, seconds=seconds, rate=RATE, once=True)
    samples = _sample(nodes, seconds)
    report = result(running)
    nodes.stop()

    tokens = report.accepted_count
    rejected = Spread([sum(report.statuses.values()) - tokens], Unit.COUNT)
    notes = [
        f"{tokens / seconds:,.0f} tokens per second for {seconds // 60} minutes, with a lifetime of {TTL_S} s and a "
        f"retention of {RETENTION_S} s. Each sample is the largest of any node."
    ]
    # sled needs about ten minutes to level off, so a short run can only hold it to a limit.
    sled = Spread([max(one.sled for one in samples) / 1e6], Unit.MEGABYTES)
    return [
        _growth("Disk outside sled", [one.disk_outside_sled for one in samples], notes),
        limited("Peak size of sled at a constant rate with a retention", sled, SLED_MAX_MB),
        _growth("Memory", [one.memory for one in samples], []),
        limited("Rejections at a constant rate with a retention", rejected, 0),
    ]


def _growth(what: str, sizes: list[int], notes: list[str]) -> Row:
    """Returns a row that compares the mean of the last third of `sizes` with that of the second.

    Peaks would differ by chance, because a sample can fall into a snapshot or a rewrite of the journal.
    """
    third = len(sizes) // 3
    last, second = (Spread([mean(part) / 1e6], Unit.MEGABYTES) for part in (sizes[-third:], sizes[third:-third]))
    name = f"{what} at a constant rate with a retention vs. a third of the run earlier"
    return compared(name, (last, second), ("≤", GROWTH_MAX), notes)
