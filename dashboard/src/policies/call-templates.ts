// Templates for call rules. The server rejects a rule that names an unknown tool or argument, so they use those that
// the resource declares.

import type { Schema } from "../api/client";
import type { Rule } from "./rules";

type Resource = Schema<"Resource">;
type Tool = Schema<"Tool">;

export type Template = { name: string; rules: [Rule] };

/** Stands in for a resource that is not chosen yet, or that lists no tools. */
const EXAMPLE_TOOLS: Tool[] = [
  { name: "delete_file", scope: "files.write" },
  { name: "refund", scope: "refunds", units: { cents: "EUR/100" } },
  { name: "search", scope: "files.read" },
  { name: "read_file", scope: "files.read" },
];

/** How many tools a template names, well below the server's limit for a list. */
const NAMED_MAX = 10;

const isReadScope = (scope: string) => /(^|[.:])read$/.test(scope);

type Property = { type?: unknown; properties?: Record<string, Property> };

/** Returns whether a budget can charge the argument at `path`. */
function isAmount({ input_schema }: Tool, path: string): boolean {
  if (!/^[a-z_]\w*(\.[a-z_]\w*)*$/i.test(path)) return false;
  if (!input_schema) return true;

  let property: Property | undefined = input_schema;
  for (const name of path.split(".")) property = property?.properties?.[name];
  return property?.type === "integer";
}

/** Finds the first integer argument that has a unit. */
function findAmount(tools: Tool[]) {
  for (const tool of tools) {
    const path = Object.keys(tool.units ?? {}).find((candidate) => isAmount(tool, candidate));
    if (path) return { tool: tool.name, argument: `call.arguments.${path}` };
  }
  return undefined;
}

const template = (name: string, rule: Rule): Template => ({ name, rules: [rule] });

/**
 * Returns the templates that suit `resource`, by key. Without one, their `resources` are empty. The server rejects
 * that, so the policy cannot be saved until the user chooses one.
 */
export function callTemplates(resource?: Resource): Record<string, Template> {
  const resources = resource ? [resource.name] : [];
  const tools = resource?.tools?.filter(({ hidden }) => !hidden) ?? EXAMPLE_TOOLS;
  const [first] = tools;
  if (!first) return {};

  const reads = tools.filter(({ scope }) => isReadScope(scope));
  const write = tools.find(({ scope }) => !isReadScope(scope));
  const amount = findAmount(tools);

  const templates: Record<string, Template> = {};
  templates["approve-tool"] = template("Approve a tool", {
    effect: "require_approval",
    resources,
    tools: [(write ?? first).name],
  });

  // A scope exempts only listed tools.
  if (write && reads.length > 0 && resource?.tools !== null) {
    templates["approve-writes"] = template("Approve every write", {
      effect: "require_approval",
      resources,
      tools: ["*"],
      except_scopes: [...new Set(reads.map(({ scope }) => scope))].slice(0, NAMED_MAX),
    });
  }

  if (amount) {
    templates["approve-amount"] = template("Approve above an amount", {
      effect: "require_approval",
      resources,
      tools: [amount.tool],
      condition: `${amount.argument} < 0 || ${amount.argument} > 10000`,
    });
  }

  templates.budget = template("Daily budget", {
    effect: "throttle",
    name: "daily-budget",
    resources,
    ...(amount ? { tools: [amount.tool], cost: amount.argument, limit: 50_000 } : { tools: ["*"], limit: 1_000 }),
    window_seconds: 86_400,
    per: "agent",
  });

  templates["only-tools"] = template("Allow only these tools", {
    effect: "deny",
    resources,
    tools: ["*"],
    except_tools: (reads.length ? reads : [first]).slice(0, NAMED_MAX).map(({ name }) => name),
  });
  return templates;
}
