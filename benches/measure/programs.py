"""Builds the programs that take part in the measurements."""

from __future__ import annotations

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

from progress import say

ROOT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class Programs:
    """The paths of the programs, and the directory for everything that is built."""

    target: Path
    authrai: Path
    tools: Path
    #: The program of `benches/peers`, if other products take part.
    peers: Path | None


def build(binary: Path | None, tools: Path | None, peers: Path | None, with_peers: bool) -> Programs:
    """Builds the node and the programs that measure it, except those that are given."""
    metadata = ["cargo", "metadata", "--locked", "--no-deps", "--format-version", "1"]
    shown = subprocess.run(metadata, cwd=ROOT, check=True, capture_output=True, text=True)
    target = Path(json.loads(shown.stdout)["target_directory"])
    if binary is None:
        _cargo("--bin", "authrai")
        binary = target / "release" / "authrai"
    if tools is None:
        _cargo("--package", "authrai-bench")
        tools = target / "release" / "authrai-bench"
    if with_peers and peers is None:
        manifest = ROOT / "benches/peers/Cargo.toml"
        _cargo("--manifest-path", str(manifest), "--target-dir", str(target / "peers"))
        peers = target / "peers" / "release" / "authrai-peers"
    return Programs(target, binary.resolve(), tools.resolve(), peers and peers.resolve())


def _cargo(*what: str) -> None:
    say(f"building {' '.join(what)}")
    subprocess.run(["cargo", "build", "--locked", "--release", "--quiet", *what], cwd=ROOT, check=True)
