"""Reads a whole list with the Python SDK: `read_list.py LIST [FILTER=VALUE…]`."""

import sys

from authrai import AuthRAI

name, *filters = sys.argv[1:]
rows = getattr(AuthRAI.from_env(), name).list(limit=100, **dict(pair.split("=") for pair in filters))
print(sum(1 for _ in rows))
