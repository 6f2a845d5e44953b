"""Programs that the tests run as separate processes."""
