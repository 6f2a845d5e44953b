"""Helpers that several test files share."""

import pytest

# Makes a failed assertion in a helper show its operands, as in a test.
pytest.register_assert_rewrite("support.harness")
