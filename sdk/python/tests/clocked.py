"""A node whose clock a test advances. It needs a test build of the binary."""

import os
from pathlib import Path

import pytest
from authrai.testing import DevNode


class ClockedNode(DevNode):
    """A node for one test, because an advance would expire what other tests hold."""

    def __init__(self, folder: Path) -> None:
        self.advanced_s = 0
        self._clock = folder / "clock"
        self._clock.write_text("0")

        # `DevNode` passes no `AUTHRAI_` variable to its node, so a script sets this one.
        script = folder / "authrai"
        program = os.environ.get("AUTHRAI_BIN", "authrai")
        script.write_text(f"#!/bin/sh\nAUTHRAI_TEST_CLOCK_FILE='{self._clock}' exec '{program}' \"$@\"\n")
        script.chmod(0o700)
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("AUTHRAI_BIN", str(script))
            super().__init__()

    def advance(self, seconds: int) -> None:
        """Advances the node's clock."""
        self.advanced_s += seconds

        # The node must never see a partly written file.
        next_file = self._clock.with_suffix(".next")
        next_file.write_text(str(self.advanced_s * 1000))
        next_file.replace(self._clock)
