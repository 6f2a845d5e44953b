"""Builds each operation's example request as a curl command. tests/e2e/site sends them all to a node."""

import json
import re
import shlex

FORM = "application/x-www-form-urlencoded"
CREDENTIALS = {
    "api_key": ['-H "Authorization: Bearer $AUTHRAI_KEY"'],
    "operator_key": ['-H "Authorization: Bearer $AUTHRAI_OPERATOR_KEY"'],
    "access_token": ['-H "Authorization: Bearer $TOKEN"'],
    "gateway_secret": ['-H "Authorization: Bearer $GATEWAY_SECRET"'],
    "session": ["-b cookies.txt", '-H "AuthRAI-Session: 1"'],
    "oauth_client": ['-u "$AUTHRAI_CLIENT_ID:$AUTHRAI_CLIENT_SECRET"'],
}
# The document has no example bodies for the OAuth endpoints.
OAUTH_BODIES = {
    "getOAuthToken": {"grant_type": "client_credentials", "scope": "db.read"},
    "introspectToken": {"token": "$TOKEN"},
    "revokeOAuthToken": {"token": "$TOKEN"},
    "registerClient": {"client_name": "My MCP host", "redirect_uris": ["http://127.0.0.1/callback"]},
}


def request_body(operation):
    for content in operation.get("requestBody", {}).get("content", {}).values():
        return content["example"] if "example" in content else OAUTH_BODIES[operation["operationId"]]
    return None


def to_json(value):
    """Formats JSON, with short arrays on one line."""
    text = json.dumps(value, indent=2, ensure_ascii=False)
    return re.sub(
        r"\[\n[^\[\]{}]{1,70}\n *\]", lambda array: json.dumps(json.loads(array[0]), ensure_ascii=False), text
    )


def curl(operation):
    url = re.sub(r"\{(\w+)\}", lambda name: f"${name[1].upper()}", operation["path"])
    query = [
        parameter["name"]
        for parameter in operation["parameters"]
        if parameter["in"] == "query" and parameter.get("required")
    ]
    if query:
        url += "?" + "&".join(f"{name}=${name.upper()}" for name in query)

    method = "" if operation["method"] == "GET" else f"-X {operation['method']} "
    lines = [f'curl {method}"$AUTHRAI_URL{url}"']
    if operation["credentials"]:
        lines += CREDENTIALS[next(iter(operation["credentials"]))]

    body = request_body(operation)
    if body is not None and FORM in operation["requestBody"]["content"]:
        lines += [f'-d "{name}={value}"' for name, value in body.items()]
    elif body is not None:
        lines.append('-H "Content-Type: application/json"')
        lines.append("-d " + shlex.quote(to_json(body)).replace("\n", "\n  "))
    return " \\\n  ".join(lines)
