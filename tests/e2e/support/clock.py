"""Advances the clock that lifetimes, rate limits and retention read, in nodes and gateways of a test build."""

import os
import subprocess
from pathlib import Path

import pytest

VARIABLE = "AUTHRAI_TEST_CLOCK_FILE"


class Clock:
    """The clock of every process that starts with `file` in VARIABLE."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self._advanced_ms = 0
        self._is_supported = subprocess.run(["grep", "-qF", VARIABLE, os.environ["AUTHRAI_BIN"]]).returncode == 0
        file.write_text("0")

    def advance(self, seconds: int) -> None:
        """Advances the clock. Every later request sees the new time."""
        if not self._is_supported:
            pytest.skip("AUTHRAI_BIN is a release binary, whose clock no test can advance")
        self._advanced_ms += seconds * 1000

        # Readers must never see a partly written file.
        next_file = self.file.with_suffix(".next")
        next_file.write_text(str(self._advanced_ms))
        next_file.replace(self.file)
