"""Rewrites raw profiles from version 11, which LLVM 23 writes, to version 10, which LLVM 22's llvm-profdata reads.

    python3 raw_profile.py FILE...

Version 11 only adds counters for GPU code. LLVM's InstrProfData.inc defines both layouts.
"""

from __future__ import annotations

import struct
import sys
from pathlib import Path

#: The magic, the version, its flags, the size of the binary IDs, the number of functions, five sizes, the number of GPU
#: counters, two more words about them, and seven other words.
HEADER_11 = struct.Struct("<QIIQQ40sQ16x56s")
HEADER_10 = struct.Struct("<QIIQQ40s56s")
#: A function's name and hash, the offset of its counters, that of its GPU counters, and the other fields.
FUNCTION_11 = struct.Struct("<16sq8x40s")
FUNCTION_10 = struct.Struct("<16sq40s")


def downgrade(profile: bytes) -> bytes:
    """Returns the profile in version 10. Exits if it has another version than 11, or GPU counters."""
    magic, version, flags, ids_size, function_count, sizes, gpu_counters, rest = HEADER_11.unpack_from(profile)
    if version != 11 or gpu_counters:
        sys.exit(f"cannot convert this raw profile of version {version}. Run: rustup component add llvm-tools")

    start = HEADER_11.size + ids_size
    end = start + function_count * FUNCTION_11.size
    parts = [
        HEADER_10.pack(magic, 10, flags, ids_size, function_count, sizes, rest),
        profile[HEADER_11.size : start],
    ]

    # An offset is relative to its own record, which moves closer to the start as the earlier ones shrink.
    shrinkage = FUNCTION_11.size - FUNCTION_10.size
    for index, (identity, counters, others) in enumerate(FUNCTION_11.iter_unpack(profile[start:end])):
        parts.append(FUNCTION_10.pack(identity, counters + index * shrinkage, others))
    return b"".join([*parts, profile[end:]])


if __name__ == "__main__":
    for path in map(Path, sys.argv[1:]):
        path.write_bytes(downgrade(path.read_bytes()))
