"""A stdio MCP server that starts in milliseconds, and misbehaves on request. Usage: stdio_server.py FOLDER [ARG...]

Its tools evaluate the Python expression `code`, and return the value as JSON. A process first runs FOLDER/startup, if
that exists, and copies its input to FOLDER/PID.input. `scripts/bench` uses it too.
"""

import json
import os
import signal
import sys

FOLDER = sys.argv[1]
SCHEMA = {"type": "object", "properties": {"code": {"type": "string"}, "data": {}}}
TOOLS = [{"name": name, "inputSchema": SCHEMA} for name in ("run", "held", "denied")]
#: A call that evaluates to this gets no response.
PENDING = object()
pending_ids = []


def write(text, stream=sys.stdout):
    stream.write(text)
    stream.flush()


def log(text):
    write(f"{text}\n", sys.stderr)


def send(**message):
    write(json.dumps({"jsonrpc": "2.0", **message}) + "\n")


def notify(data):
    send(method="notifications/message", params={"level": "info", "data": data})


def finish(request_id, value):
    send(id=request_id, result={"content": [{"type": "text", "text": json.dumps(value)}]})


def mark(event):
    with open(f"{FOLDER}/{os.getpid()}.{event}", "w"):
        pass


def hang():
    """Stops reading. The alarm removes the process if the gateway fails to."""
    signal.alarm(900)
    while True:
        signal.pause()


def ignore_sigterm():
    signal.signal(signal.SIGTERM, lambda *_: mark("sigterm"))


def grandchild():
    """Starts a process that keeps this one's pipes open, as `npx` does. Returns its ID."""
    return os.fork() or hang()


def handle(message):
    if "id" not in message or "method" not in message:
        return

    params = message.get("params", {})
    offer = {"capabilities": {"tools": {}, "logging": {}}, "serverInfo": {"name": "scripted", "version": "1"}}
    match message["method"]:
        case "initialize":
            send(id=message["id"], result=offer | {"protocolVersion": params["protocolVersion"]})
        case "server/discover":
            send(id=message["id"], result=offer | {"supportedVersions": ["2026-07-28"]})
        case "tools/list":
            send(id=message["id"], result={"tools": TOOLS})
        case "tools/call":
            call(message["id"], params)
        case _:
            send(id=message["id"], result={})


def call(request_id, params):
    arguments = params["arguments"]
    value = eval(arguments["code"], globals() | arguments | {"request_id": request_id, "params": params})
    if value is PENDING:
        pending_ids.append(request_id)
        mark("pending")
    else:
        finish(request_id, value)


def main():
    with open(f"{FOLDER}/{os.getpid()}.input", "wb", buffering=0) as record:
        if os.path.exists(f"{FOLDER}/startup"):
            with open(f"{FOLDER}/startup") as startup:
                exec(startup.read())

        for line in sys.stdin.buffer:
            record.write(line)
            handle(json.loads(line))
    mark("eof")


main()
