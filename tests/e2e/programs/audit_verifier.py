"""Verifies an audit log receipt: `audit_verifier.py RECEIPT ORIGIN KEY` prints its event, or fails.

It is written from C2SP signed-note, tlog-checkpoint and tlog-proof, RFC 9162 and RFC 8785, and shares no code with
AuthRAI. It requires the `cryptography` package. KEY is a line from /.well-known/audit-keys.
"""

import json
import sys
from base64 import b64decode
from hashlib import sha256
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey


def require(condition, otherwise):
    if not condition:
        raise ValueError(otherwise)


def canonical(value):
    """Returns the RFC 8785 form of a value without fractions, such as an event."""
    if isinstance(value, dict):
        keys = sorted(value, key=lambda key: key.encode("utf-16-be"))
        return "{" + ",".join(f"{canonical(key)}:{canonical(value[key])}" for key in keys) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(canonical, value)) + "]"
    return json.dumps(value, ensure_ascii=False)


def event_hash(event):
    bare = {name: value for name, value in event.items() if name not in ("hash", "prev_hash")}
    return sha256(bytes.fromhex(event["prev_hash"]) + canonical(bare).encode()).digest()


def open_checkpoint(note, origin, key):
    """Verifies a checkpoint's origin and signature, and returns its size and root."""
    name, key_id, public = key.split("+", 2)
    text, signatures = note.rsplit("\n\n", 1)
    own = [b64decode(line.split()[2]) for line in signatures.splitlines() if line.startswith(f"— {name} ")]
    own = [signature[4:] for signature in own if signature[:4].hex() == key_id]
    require(own, "the checkpoint is not signed by this key")
    Ed25519PublicKey.from_public_bytes(b64decode(public)[1:]).verify(own[0], f"{text}\n".encode())
    signed_origin, size, root, *_ = text.split("\n")
    require(signed_origin == origin, "the checkpoint is from another log")
    return int(size), b64decode(root)


def root_of(node, index, size, path):
    """Returns the root of a tree with the leaf `node` at `index`, from its inclusion proof (RFC 9162, 2.1.3.2)."""
    if size == 1:
        require(index == 0 and not path, "the proof does not fit the tree")
        return node
    require(path, "the proof does not fit the tree")
    left = 1 << (size - 1).bit_length() - 1
    if index < left:
        return sha256(b"\x01" + root_of(node, index, left, path[:-1]) + path[-1]).digest()
    return sha256(b"\x01" + path[-1] + root_of(node, index - left, size - left, path[:-1])).digest()


def verify_receipt(receipt, origin, key):
    """Returns the event that a receipt proves."""
    proof, note = receipt.split("\n\n", 1)
    header, extra, index, *path = proof.split("\n")
    require(header == "c2sp.org/tlog-proof@v1", "the file is not a receipt")
    event = json.loads(b64decode(extra.removeprefix("extra ")))
    entry = event_hash(event)
    require(entry.hex() == event["hash"] and index == f"index {event['seq'] - 1}", "the event was changed")
    size, root = open_checkpoint(note, origin, key)
    leaf = sha256(b"\x00" + entry).digest()
    require(root_of(leaf, event["seq"] - 1, size, list(map(b64decode, path))) == root, "the log lacks the event")
    return event


if __name__ == "__main__":
    print(canonical(verify_receipt(Path(sys.argv[1]).read_text(encoding="utf-8"), *sys.argv[2:])))
