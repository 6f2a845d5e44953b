"""The workload that scripts/optimize profiles. Only a release runs it in full."""

import os
import subprocess
import sys

import pytest

from support.harness import ROOT


@pytest.mark.nightly
def test_every_training_request_gets_its_expected_response():
    command = [sys.executable, "-B", ROOT / "benches/measure/training.py", "authrai", os.environ["AUTHRAI_BIN"]]
    done = subprocess.run([*command, "--share", "0.002"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
