"""Generates a page for every operation in the OpenAPI document."""

from api_examples import curl
from api_recording import record_responses
from api_schemas import EVENTS_PAGE, Schemas
from reference import Reference, code, definitions, fence, folded, link, prose, slug, table

METHODS = ["POST", "GET", "PUT", "PATCH", "DELETE"]
CREDENTIAL_NAMES = {
    "api_key": "an API key",
    "operator_key": "an operator key",
    "access_token": "the caller's access token",
    "gateway_secret": "the resource's gateway secret",
    "session": "a signed-in person's session",
    "oauth_client": link("OAuth client authentication", "oauth.md"),
}
# These operations check their own credentials, so the document lists none.
UNDECLARED_CREDENTIALS = {
    "authorize": ["session"],
    "createSession": ["api_key", "operator_key"],
    "forwardAuth": ["access_token"],
    "getOAuthToken": ["oauth_client"],
    "introspectToken": ["oauth_client", "api_key"],
    "revokeOAuthToken": ["oauth_client"],
}


def read_operations(document, schemas):
    """Yields each operation with its `method`, `path`, `page`, resolved `parameters`, and `credentials`."""
    for path, item in document["paths"].items():
        for method, operation in item.items():
            credentials = {scheme: [] for scheme in UNDECLARED_CREDENTIALS.get(operation["operationId"], [])}
            for alternative in operation["security"]:
                credentials |= alternative

            yield operation | {
                "method": method.upper(),
                "path": path,
                "page": f"api/{slug(operation['tags'][0])}/{slug(operation['operationId'])}.md",
                "parameters": [schemas.resolve(parameter) for parameter in operation.get("parameters", [])],
                "credentials": credentials,
            }


def reading_order(operation):
    """Sorts a tag's own collection first, and an object's basic operations before its special ones."""
    path = operation["path"]
    collection = slug(operation["tags"][0])
    is_own = path.startswith(f"/v1/{collection}")
    return not is_own, not path.startswith("/v1/"), path.replace("{", " "), METHODS.index(operation["method"])


def render_endpoint(operation):
    return code(f"{operation['method']} {operation['path']}")


def render_authentication(operation):
    alternatives = []
    details = ""
    for scheme, permissions in operation["credentials"].items():
        name = CREDENTIAL_NAMES[scheme]
        if len(permissions) > 3:
            name += " with all of these permissions"
            details = folded("Permissions", f"<p>{', '.join(map(code, permissions))}</p>")
        elif permissions:
            name += " with " + " and ".join(code(permission) for permission in permissions)
        alternatives.append(name)

    requirement = ", or ".join(alternatives) or "no API key is required"
    return f"<p data-search-exclude=true><b>Authentication:</b> {requirement}.</p>\n\n{details}"


def render_parameters(operation, schemas, location):
    fields = []
    for parameter in operation["parameters"]:
        if parameter["in"] == location:
            schema = schemas.resolve(parameter["schema"]) | {"description": parameter.get("description", "")}
            fields.append(schemas.render_field(parameter["name"], schema, parameter.get("required"), is_request=True))
    return definitions(fields)


def render_request(operation, schemas):
    blocks = []
    for location in ("path", "query"):
        if parameters := render_parameters(operation, schemas, location):
            blocks += [f"## {location.capitalize()} parameters", parameters]

    for content in operation.get("requestBody", {}).get("content", {}).values():
        title = "Body" if operation["requestBody"].get("required") else "Body (optional)"
        blocks.append(f"## {title}")
        blocks.append(schemas.render(schemas.resolve(content["schema"]), is_request=True))

    if headers := render_parameters(operation, schemas, "header"):
        blocks.append(folded("Request headers", headers))
    return blocks


def render_success(status, response, schemas):
    blocks = [f"## Response: {status}", prose(response["description"])]
    for media_type, content in response.get("content", {}).items():
        if media_type != "application/json":
            blocks.append(f"<p>Content type: {code(media_type)}</p>")
        blocks.append(schemas.render(schemas.resolve(content["schema"]), is_request=False))

    headers = response.get("headers", {}).items()
    if entries := [(code(name), prose(schemas.resolve(header).get("description", ""))) for name, header in headers]:
        blocks.append(folded("Response headers", definitions(entries)))
    return blocks


def render_responses(operation, schemas):
    blocks = []
    errors = []
    for status, response in operation["responses"].items():
        response = schemas.resolve(response)
        if status < "400":
            blocks += render_success(status, response, schemas)
        else:
            errors.append((code(status), prose(response["description"])))

    if errors:
        guide = link("OAuth", "oauth.md") if "OAuth" in operation["tags"] else link("Error codes", "errors.md")
        blocks += ["## Errors", f"<p>See {guide} for causes and fixes.</p>"]
        blocks.append(folded("Status codes", definitions(errors)))
    return blocks


def render_examples(operation, recording):
    blocks = [fence("sh", curl(operation), "Request")]
    if recording:
        blocks.append(fence(recording.language, recording.text, f"Response: {recording.status}"))
    return blocks


def render_operation(operation, schemas, recording):
    return [
        f"# {operation['summary']}",
        '<div class="operation" markdown>',
        "<div markdown>",
        f'<p class="endpoint"><b>{render_endpoint(operation)}</b></p>',
        prose(operation["description"]),
        render_authentication(operation),
        "</div>",
        '<div class="examples" data-search-exclude="true" markdown>',
        *render_examples(operation, recording),
        "</div>",
        "<div markdown>",
        *render_request(operation, schemas),
        '<div data-search-exclude="true" markdown>',
        *render_responses(operation, schemas),
        "</div>",
        "</div>",
        "</div>",
    ]


def render_events(schemas):
    components = schemas.components["schemas"]
    messages = components["WebhookMessage"]["discriminator"]["mapping"]
    message = schemas.resolve({"$ref": next(iter(messages.values()))})
    envelope = {name: field for name, field in message["properties"].items() if name not in ("data", "event", "type")}

    blocks = [
        "# Event types",
        "The [audit log](../audit.md) records these events, and [webhooks](../webhooks.md) deliver most of "
        "them. Each section lists the fields of one event's `data`.",
        folded("Common fields of audit events", schemas.render(components["AuditEventBase"], is_request=False)),
        folded(
            "Common fields of webhook messages", schemas.render(message | {"properties": envelope}, is_request=False)
        ),
    ]
    events = messages | components["AuditEvent"]["discriminator"]["mapping"]
    for name, target in sorted(events.items()):
        data = schemas.properties(schemas.resolve({"$ref": target}))["data"]
        blocks += [f"## `{name}`", prose(data.get("description", ""))]
        if name not in messages:
            blocks.append("Not sent to webhooks.")
        if fields := schemas.render(data, is_request=False):
            blocks.append(folded("Fields", fields))
    return blocks


def add_tag(reference, tag, operations, schemas, recordings):
    """Adds a tag's operations and their overview, whose path it returns."""
    overview = f"api/{slug(tag['name'])}/index.md"

    rows = []
    entries = [{"Overview": overview}]
    for operation in operations:
        recording = recordings.get(operation["operationId"])
        reference.add(operation["page"], render_operation(operation, schemas, recording), hide=["toc"])
        rows.append([link(operation["summary"], operation["page"]), render_endpoint(operation)])
        entries.append({operation["summary"]: operation["page"]})

    blocks = [f"# {tag['name']}", prose(tag["description"]), table(["Operation", "Endpoint"], rows)]
    reference.add(overview, blocks, search={"exclude": True})
    reference.navigation.append({tag["name"]: entries})
    return overview


def generate(document, binary):
    reference = Reference()
    schemas = Schemas(document["components"])

    all_operations = sorted(read_operations(document, schemas), key=reading_order)
    recordings = record_responses(binary, all_operations)

    operations = {tag["name"]: [] for tag in document["tags"]}
    for operation in all_operations:
        operations[operation["tags"][0]].append(operation)

    rows = []
    for tag in document["tags"]:
        overview = add_tag(reference, tag, operations[tag["name"]], schemas, recordings)
        rows.append([link(tag["name"], overview), prose(tag["description"])])

    reference.add(EVENTS_PAGE, render_events(schemas))
    reference.navigation.append({"Event types": EVENTS_PAGE})

    introduction = [
        "# API reference",
        prose(document["info"]["description"]),
        "## Endpoints",
        "These pages are generated from the [OpenAPI document](../reference/openapi.json). Example responses come from "
        "real nodes, with secrets and long lists shortened. "
        "To get started, follow the [tutorial](../getting-started.md).",
        table(["Group", "Purpose"], rows),
    ]
    reference.add("api/index.md", introduction)
    return reference
