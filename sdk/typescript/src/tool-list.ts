/** Lists guarded tools for their resource's `tools`, so that AuthRAI can check rules against their arguments. */

import { ConfigurationError } from "./errors.ts";
import type { Tool } from "./generated/models.ts";

/** A guarded tool. */
export interface Declaration {
  resource: string;
  name: string;
  scope: readonly string[];
  /** Its first line becomes the title. */
  description: string | undefined;
  /** Describes the arguments that the guard sends: a JSON Schema, or a Standard JSON Schema such as Zod's. */
  schema: object | undefined;
}

/** The property of a guarded function or tool that holds its `Declaration`. It survives copying by spread. */
export const DECLARATION = Symbol("declaration");

const TITLE = /^\P{Cc}{1,100}$/u;

/**
 * Returns the `tools` list for a resource, with each tool's `name`, `scope`, `title` and `input_schema`. Paste it into
 * a configuration file, or pass it to `resources.create`. This sends no request.
 *
 * Types do not exist at runtime, so a plain function has a schema only if its guard has `inputSchema`. The title is the
 * first line of the guard's `title` or the tool's description, if that has at most 100 characters.
 *
 * @param tools Results of `agent.guard` or `guardedTool`, for one resource.
 * @throws {ConfigurationError} If a tool has no guard or several scopes, or the tools differ in resource or share a name.
 * @example
 * console.log(JSON.stringify(toolList([refund, lookup]), null, 2));
 */
export function toolList(tools: readonly object[]): Tool[] {
  return entriesOf(tools.map(declarationOf));
}

/** Returns the declaration of a guarded function or tool, or throws `ConfigurationError`. */
export function declarationOf(tool: object): Declaration {
  const { [DECLARATION]: declaration, name } = Object(tool);
  if (declaration) return declaration;
  throw new ConfigurationError(`The tool ${name} has no guard. Add one, or leave the tool out of the list.`);
}

/** Converts declarations to the API's format. */
export function entriesOf(declarations: readonly Declaration[]): Tool[] {
  const resources = [...new Set(declarations.map(({ resource }) => resource))].sort();
  if (resources.length > 1) {
    throw new ConfigurationError(`These tools belong to ${resources.join(" and ")}. List one resource at a time.`);
  }

  const entries = new Map<string, Tool>();
  for (const declaration of declarations) {
    if (entries.has(declaration.name)) {
      throw new ConfigurationError(`Two tools are named ${declaration.name}. List only one, or rename the other.`);
    }
    entries.set(declaration.name, entryOf(declaration));
  }
  return [...entries.values()];
}

/** Returns whether a schema can convert itself to JSON Schema (https://standardschema.dev/json-schema). */
export function isConvertible(schema: unknown): schema is object {
  return typeof Object(schema)["~standard"]?.jsonSchema?.output === "function";
}

function entryOf({ name, scope: scopes, description, schema }: Declaration): Tool {
  const [scope, ...others] = scopes;
  // Rules exempt tools by their registered scope, so picking one of several could exempt a write as a read.
  if (scope === undefined || others.length > 0) {
    throw new ConfigurationError(
      `A resource lists each tool with exactly one scope, but ${name} has ${scopes.join(" and ") || "none"}. ` +
        "Give it one scope.",
    );
  }

  const title = description?.trim().split("\n")[0]?.trim().replace(/\.$/, "") ?? "";
  return {
    name,
    scope,
    ...(TITLE.test(title) && { title }),
    ...(schema && { input_schema: jsonSchemaOf(name, schema) }),
  };
}

/** Rules see the arguments after defaults and transforms, so this describes the schema's output. */
function jsonSchemaOf(tool: string, schema: object): Record<string, unknown> {
  const standard = Object(schema)["~standard"];
  if (standard && !isConvertible(schema)) {
    throw new ConfigurationError(`The schema of ${tool} cannot be converted. Use Zod 4, or pass a JSON Schema.`);
  }

  const options = { target: "draft-2020-12", libraryOptions: { unrepresentable: "any" } };
  const { $schema: _, ...json } = standard ? standard.jsonSchema.output(options) : schema;
  return json;
}
