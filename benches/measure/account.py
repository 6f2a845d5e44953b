"""Breaks down a request's CPU time for `scripts/bench --account`.

`perf` samples the node under load a thousand times per second, and records the running function.
"""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import wrk
from progress import say
from session import Session

#: Components, with patterns for their function names. The first match wins.
PARTS = {
    "allocating, copying and freeing memory": r"^_?mi_|alloc|^free$|mem(cpy|move|set|cmp)",
    "signatures (Ed25519)": r"curve25519|ed25519|sha512|subtle",
    "hashes (SHA-256)": r"sha2|sha256|digest",
    "policies": r"authrai_policy|authrai_node::actors::polic|cel::|regex",
    "JSON": r"serde_json|serde_path|authrai_json|json_canonicalizer|ryu|itoa",
    "log and store": r"authrai_cluster|authrai_codec|openraft|sled|crossbeam|bincode|crc32|fxhash",
    "decision, events, audit chain": r"authrai_(core|token|call|audit|node::(machine|audit))|imbl",
    "HTTP/1.1": r"hyper|httparse|http::|http_body|authrai_net::server",
    "routing, layers, handlers": r"axum|tower|matchit|authrai",
    # A name without a path is a libc function, such as `syscall` or `clock_gettime`.
    "runtime: tasks, timers, sockets": r"tokio|mio::|ractor|futures|std::sys|^_*[a-z][a-z_]*(@|$)",
}
KERNEL = "kernel: sockets, wake-ups, files"
REST = "everything else"
CONNECTIONS = {"verify": 64, "issue": 256}
SECONDS = 8


def table(session: Session) -> str:
    """Returns each component's CPU time per request, in microseconds."""
    node, tenant = session.small
    tenant.fill(20_000)
    process = node.running_on("0")
    columns = {}
    for name, requests in (("verify", tenant.verifications(20_000)), ("issue", tenant.issue)):
        say(f"profiling: {name}")
        samples = session.directory / "samples"
        before = process.cpu_seconds()
        perf = subprocess.Popen(
            [
                *("perf", "record", "--quiet", "--event=cpu-clock", "--freq=999"),
                *(f"--output={samples}", f"--pid={process.pid}", "--", "sleep", str(SECONDS)),
            ]
        )
        load = wrk.load(node.port, requests, connections=CONNECTIONS[name], seconds=SECONDS, cores="1")
        used = process.cpu_seconds() - before
        perf.wait()
        micros = used / (load.rate * SECONDS) * 1e6
        columns[name] = {part: share * micros for part, share in _shares(samples).items()}
        columns[name]["**all**"] = micros
    lines = [f"| CPU time in µs | {' | '.join(columns)} |", "| --- | --- | --- |"]
    for part in (KERNEL, *PARTS, REST, "**all**"):
        cells = " | ".join(f"{column[part]:.1f}" for column in columns.values())
        lines.append(f"| {part} | {cells} |")
    return "\n".join(lines)


def _shares(samples: Path) -> dict[str, float]:
    """Returns each component's share of the samples."""
    fields = ["--fields=overhead,dso,sym", "--field-separator=|"]
    report = ["perf", "report", f"--input={samples}", "--stdio", "--no-children", "--no-inline"]
    shown = subprocess.run([*report, *fields], check=True, capture_output=True, text=True).stdout
    shares = dict.fromkeys([KERNEL, *PARTS, REST], 0.0)
    for line in shown.splitlines():
        if line.count("|") >= 2 and not line.startswith("#"):
            share, _, function = line.split("|", 2)
            shares[_part(function[:3], function[4:].strip())] += float(share.strip(" %")) / 100
    return shares


def _part(mode: str, function: str) -> str:
    if mode == "[k]":
        return KERNEL
    return next((part for part, names in PARTS.items() if re.search(names, function)), REST)
