"""MCP hosts, and the servers in the guides."""
