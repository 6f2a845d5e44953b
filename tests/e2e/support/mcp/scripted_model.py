"""A language model for MCP hosts: it calls the tool that the prompt asks for, and then reports the outcome."""

import contextlib
import json
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

RESULT = "report.txt is deleted"
OUTCOME = rf"{RESULT}|wrote to \S+\.txt|Paid \d+ cents|daily-refunds has \d+ left|http://[\w.:]+/approvals/\w+"
OUTCOME += r"|notes of (ada|bob)"


def call_for(prompt):
    if refund := re.search(r"Refund (\d+) cents", prompt):
        return "refund", {"order": 8, "cents": int(refund[1])}
    if write := re.search(r"Write (\w+) to (\S+\.txt)", prompt):
        return "write_file", {"path": write[2], "content": write[1]}
    if resume := re.search(r"Resume (apr_\w+)", prompt):
        return "authrai_resume", {"approval_id": resume[1]}
    if "Read my notes" in prompt:
        return "read_notes", {}
    return "delete_file", {"name": "report.txt"}


def anthropic(text, name, arguments, server="files"):
    block = {"type": "tool_use", "id": "call_1", "name": f"mcp__{server}__{name}", "input": {}}
    delta = {"type": "input_json_delta", "partial_json": json.dumps(arguments)}
    if text:
        block, delta = {"type": "text", "text": ""}, {"type": "text_delta", "text": text}
    usage = {"input_tokens": 1, "output_tokens": 1}
    message = {"id": block["type"], "type": "message", "role": "assistant", "model": "scripted", "content": []}
    return [
        {"type": "message_start", "message": {**message, "usage": usage}},
        {"type": "content_block_start", "index": 0, "content_block": block},
        {"type": "content_block_delta", "index": 0, "delta": delta},
        {"type": "content_block_stop", "index": 0},
        {"type": "message_delta", "delta": {"stop_reason": "end_turn" if text else "tool_use"}, "usage": usage},
        {"type": "message_stop"},
    ]


def openai(text, name, arguments):
    tool = {"namespace": "mcp__files", "name": name, "arguments": json.dumps(arguments)}
    item = {"type": "function_call", "call_id": "call_1", **tool}
    if text:
        item = {"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": text}]}
    return [
        {"type": "response.output_item.done", "item": item},
        {"type": "response.completed", "response": {"id": "1"}},
    ]


def gemini(text, name, arguments):
    part = {"text": text} if text else {"functionCall": {"name": f"mcp_files_{name}", "args": arguments}}
    return [{"candidates": [{"content": {"role": "model", "parts": [part]}, "finishReason": "STOP"}]}]


@contextlib.contextmanager
def serving(api):
    """Streams the events of `anthropic`, `openai` or `gemini`, and yields the base URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"])).decode()
            has_called = any(it in body for it in ('"tool_result"', '"function_call_output"', '"functionResponse"'))
            outcome = re.search(OUTCOME, body)
            text = f"Outcome: {outcome[0] if outcome else 'the call failed'}." if has_called else None
            self.send_response(200)
            self.send_header("Content-Type", "text/event-stream")
            self.end_headers()
            for event in api(text, *call_for(body)):
                name = f"event: {event['type']}\n" if "type" in event else ""
                self.wfile.write(f"{name}data: {json.dumps(event)}\n\n".encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
