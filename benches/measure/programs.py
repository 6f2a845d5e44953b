"""Builds the binaries used in the measurements."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from progress import say

ROOT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class Programs:
    """The paths of the binaries, and the build directory."""

    target: Path
    authrai: Path
    tools: Path
    #: The `benches/peers` binary, if other products are being measured.
    peers: Path | None


def build(binary: Path | None, tools: Path | None, peers: Path | None, with_peers: bool, with_pgo: bool) -> Programs:
    """Builds the node and the benchmark tools, unless they were provided.

    `with_pgo` builds them as `scripts/release` would. Counts need a plain build, because each training run differs.
    """
    # Provided binaries can be measured without Cargo.
    target = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") if binary and tools else _cargo_target()
    build_one = _optimize if with_pgo else _profiling
    binary = binary or build_one(target, "authrai")
    tools = tools or build_one(target, "authrai-bench")
    if with_peers and peers is None:
        manifest = ROOT / "benches/peers/Cargo.toml"
        _cargo("--release", "--manifest-path", str(manifest), "--target-dir", str(target / "peers"))
        peers = target / "peers" / "release" / "authrai-peers"
    return Programs(target, binary.resolve(), tools.resolve(), peers and peers.resolve())


def _cargo_target() -> Path:
    metadata = ["cargo", "metadata", "--locked", "--no-deps", "--format-version", "1"]
    shown = subprocess.run(metadata, cwd=ROOT, check=True, capture_output=True, text=True)
    return Path(json.loads(shown.stdout)["target_directory"])


def _optimize(target: Path, name: str) -> Path:
    subprocess.run([ROOT / "scripts/optimize", name], check=True, stdout=sys.stderr)
    return target / "pgo" / name


def _profiling(target: Path, name: str) -> Path:
    # Building both packages at once lets them share their dependencies.
    _cargo("--profile=profiling", "--package=authrai", "--package=authrai-bench", "--bins")
    return target / "profiling" / name


def _cargo(*what: str) -> None:
    say(f"building {' '.join(what)}")
    subprocess.run(["cargo", "build", "--locked", *what], cwd=ROOT, check=True)
