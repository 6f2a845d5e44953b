"""The servers that a node or a gateway calls."""
