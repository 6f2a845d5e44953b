"""Renders the OpenAPI document's schemas as lists of fields."""

import json

from reference import code, definitions, folded, link, prose

EVENTS_PAGE = "api/event-types.md"
# These unions have a variant per event type, which would swamp an operation's page.
EVENT_UNIONS = {"AuditEvent", "WebhookMessage"}
# Longer lists of values are folded.
INLINE_VALUES_MAX = 10
LIMITS = {
    "default": "Default: {}.",
    "minimum": "Minimum: {}.",
    "maximum": "Maximum: {}.",
    "maxLength": "Up to {} characters.",
    "maxItems": "Up to {} items.",
    "maxProperties": "Up to {} entries.",
}


def merge(base, extension):
    merged = base | extension
    if "properties" in base and "properties" in extension:
        merged["properties"] = base["properties"] | extension["properties"]
        merged["required"] = base.get("required", []) + extension.get("required", [])
    return merged


class Schemas:
    def __init__(self, components):
        self.components = components

    def resolve(self, node):
        """Flattens references, `allOf` and unions with null. Adds the keys `component` and `nullable`."""
        node = dict(node)
        if reference := node.pop("$ref", None):
            kind, name = reference.split("/")[-2:]
            return merge(self.resolve(self.components[kind][name]), node) | {"component": name}

        for part in reversed(node.pop("allOf", [])):
            node = merge(self.resolve(part), node)

        if isinstance(node.get("type"), list):
            node["nullable"] = "null" in node["type"]
            node["type"] = " or ".join(kind for kind in node["type"] if kind != "null")

        if union := node.pop("oneOf", None):
            variants = [variant for variant in union if variant.get("type") != "null"]
            node["nullable"] = len(variants) < len(union)
            if len(variants) == 1:
                return merge(self.resolve(variants[0]), node)
            node["oneOf"] = variants
        return node

    def variants(self, schema):
        return [self.resolve(variant) for variant in schema.get("oneOf", [])]

    def properties(self, schema):
        """Returns an object's fields: its ID and name, then the required ones, then the others."""
        properties = schema.get("properties", {})
        required = schema.get("required", [])
        names = sorted(properties, key=lambda name: (name not in required, name not in ("id", "name"), name))
        return {name: self.resolve(properties[name]) for name in names}

    def element(self, schema):
        """Returns the schema of an array's items or a map's values, or else the schema itself."""
        inner = schema.get("items") or schema.get("additionalProperties")
        if isinstance(inner, dict) and "properties" not in schema:
            return self.element(self.resolve(inner))
        return schema

    def type_name(self, schema):
        if "oneOf" in schema:
            return " or ".join(sorted({self.type_name(variant) for variant in self.variants(schema)}))
        if schema.get("items"):
            return f"array of {self.type_name(self.resolve(schema['items']))}s"
        if schema.get("format") == "date-time":
            return "timestamp"
        return schema.get("type", "JSON value")

    def render(self, schema, is_request, ancestors=()):
        """Renders an object's fields or a union's variants. Returns an empty string for other types."""
        schema = self.element(schema)
        component = schema.get("component")
        if component in EVENT_UNIONS:
            return f"<p>See {link('Event types', EVENTS_PAGE)}.</p>"
        if component and component in ancestors:
            return "<p>The same fields as the enclosing object.</p>"

        ancestors = (*ancestors, component)
        required = schema.get("required", [])
        html = definitions(
            self.render_field(name, field, name in required, is_request, ancestors)
            for name, field in self.properties(schema).items()
        )

        if "oneOf" in schema:
            html += "<p>One of:</p>"
        for variant in self.variants(schema):
            content = self.render(variant, is_request, ancestors) or self.render_limits(variant)
            html += folded(self.variant_name(variant), content)
        return html

    def variant_name(self, variant):
        for name, field in self.properties(variant).items():
            if len(field.get("enum", [])) == 1:
                return code(f"{name}: {json.dumps(field['enum'][0])}")
        description = prose(variant.get("description", self.type_name(variant)))
        return description.removeprefix("<p>").partition("</p>")[0]

    def render_field(self, name, schema, is_required, is_request, ancestors=()):
        """Returns a field's term and description."""
        traits = [self.type_name(schema)]
        if schema.get("nullable"):
            traits.append("nullable")
        if is_request and is_required:
            traits.append("<b>required</b>")
        if not is_request and not is_required:
            traits.append("may be absent")

        description = prose(schema.get("description", "")) + self.render_limits(schema)
        if children := self.render(schema, is_request, ancestors):
            description += folded(f"Fields of {code(name)}", children)
        return f"<b>{code(name)}</b> <small>{' · '.join(traits)}</small>", description

    def render_limits(self, schema):
        notes = [template.format(schema[key]) for key, template in LIMITS.items() if schema.get(key)]

        allowed = self.element(schema).get("enum", [])
        values = ", ".join(code(json.dumps(value).strip('"')) for value in allowed)
        if 0 < len(allowed) <= INLINE_VALUES_MAX:
            notes.append(f"{'One of' if len(allowed) > 1 else 'Always'} {values}.")

        html = f"<p><small>{' '.join(notes)}</small></p>" if notes else ""
        if len(allowed) > INLINE_VALUES_MAX:
            html += folded("Possible values", f"<p>{values}</p>")
        return html
