"""A CPU quota as a container runtime sets it, with cgroup v1 or v2."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

ROOT = Path("/sys/fs/cgroup")
#: The default of Docker and Kubernetes.
PERIOD_US = 100_000


@contextmanager
def wrapper(cores: float) -> Iterator[list[str]]:
    """Yields a command prefix that runs a program in a new cgroup. Stop the program before the block exits.

    The program starts under the quota, because a node sizes its thread pools at startup.
    """
    quota_us = round(cores * PERIOD_US)
    if (ROOT / "cgroup.controllers").exists():
        parent = ROOT
        settings = {"cpu.max": f"{quota_us} {PERIOD_US}"}
    else:
        parent = ROOT / "cpu"
        settings = {"cpu.cfs_period_us": str(PERIOD_US), "cpu.cfs_quota_us": str(quota_us)}

    with ExitStack() as stack:
        try:
            group = Path(tempfile.mkdtemp(prefix="authrai-bench-", dir=parent))
            stack.callback(group.rmdir)
            for name, value in settings.items():
                (group / name).write_text(value)
        except OSError as error:
            raise RuntimeError(
                f"cannot set a CPU quota: {error}. Run as root with the cpu controller enabled in {parent}, "
                "or skip the quota with --cases '*/4000/full'"
            ) from error

        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
