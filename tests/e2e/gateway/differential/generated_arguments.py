"""Generates JSON text for a schema, with shuffled members and literals that re-serializing would change."""

import json
import math

INTEGERS = ["0", "1", "2", "7", "-1", "1.0", "2e0", "1E+1", "9007199254740993", "18446744073709551617"]
NUMBERS = [*INTEGERS, "-0", "-0.0", "1.50", "0.30000000000000004", "1e-07", "5e-324", "1.7976931348623157e308"]
STRINGS = ['""', '"a"', '"two  spaces"', '"Größe 🙂"', r'"\u00E9\ud83d\ude42"', r'"a\/b"', r'"\" , \\"', r'"\t\n"']
NAMES = ["w", "h", "priority", "created", "10", "2", "Zone", "é", "a b"]
SCALARS = ["string", "number", "boolean", "null"]
OPEN_DEPTH_MAX = 4


class Generator:
    """Covers the keywords that the tested servers use. `random` is a seeded `random.Random`."""

    def __init__(self, random):
        self.random = random

    def arguments(self, schema, fixed):
        """Returns a tool's arguments. Those that `fixed` names get its values."""
        properties = {
            name: {"const": fixed[name]} if name in fixed else member
            for name, member in schema.get("properties", {}).items()
        }
        return self._object(schema | {"properties": properties, "required": [*schema.get("required", []), *fixed]}, 0)

    def _value(self, schema, depth):
        choose = self.random.choice
        schema = {} if schema is True else schema
        if "const" in schema:
            return json.dumps(schema["const"])
        if "enum" in schema:
            return json.dumps(choose(schema["enum"]))
        if branches := schema.get("anyOf") or schema.get("oneOf"):
            return self._value(choose(branches), depth)

        types = schema.get("type", [*SCALARS, "object", "array"] if depth < OPEN_DEPTH_MAX else SCALARS)
        match types if isinstance(types, str) else choose(types):
            case "object":
                return self._object(schema, depth)
            case "array":
                count = schema.get("minItems", 0) + self.random.randrange(3)
                return f"[{self._join(self._value(schema.get('items', {}), depth + 1) for _ in range(count))}]"
            case "integer":
                return self._number(schema, INTEGERS)
            case "number":
                return self._number(schema, NUMBERS)
            case "string":
                return choose([text for text in STRINGS if len(json.loads(text)) >= schema.get("minLength", 0)])
            case "boolean":
                return choose(["true", "false"])
            case "null":
                return "null"

    def _number(self, schema, literals):
        least = schema.get("minimum", -math.inf)
        most = schema.get("maximum", math.inf)
        return self.random.choice([literal for literal in literals if least <= json.loads(literal) <= most])

    def _object(self, schema, depth):
        members = {
            name: member
            for name, member in schema.get("properties", {}).items()
            if name in schema.get("required", []) or self.random.random() < 0.5
        }

        # The gateway rejects unlisted names where a schema lists properties, unless it explicitly allows more.
        additional = schema.get("additionalProperties", "properties" not in schema)
        if additional is not False:
            members = dict.fromkeys(self.random.sample(NAMES, self.random.randrange(4)), additional) | members

        names = self.random.sample(list(members), len(members))
        return "{" + self._join(f"{json.dumps(name)}: {self._value(members[name], depth + 1)}" for name in names) + "}"

    def _join(self, values):
        return self.random.choice([",", ", ", " ,\r\n\t"]).join(values)
