"""An MCP server that checks no tokens. Its proxy does."""

import sys

from fastmcp import FastMCP

mcp = FastMCP("Files")


@mcp.tool
def list_files() -> str:
    return "report.txt"


mcp.run(transport="http", host="127.0.0.1", port=int(sys.argv[1]))
