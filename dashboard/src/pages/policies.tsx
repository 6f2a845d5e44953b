// Policies: switch them on and off, edit their rules, and simulate a decision beside them.

import { Switch } from "radix-ui";
import { useState } from "react";
import type { Action, Schema } from "../api";
import { ActionForm, type Field, type Values, number, words } from "../form";
import { PagedTable } from "../list";
import { ActionButton, CurlButton, Notice, Opener, Page, Status, useAction } from "../ui";
import { Untrusted, visible } from "../untrusted";

type Policy = Schema<"Policy">;
type Rule = Schema<"Rule">;
type Change = Schema<"PolicyChange">;

const EXAMPLE = [{ effect: "require_approval", scopes: ["db.write"] }];
const EFFECTS = ["allow", "deny", "throttle", "require_approval"];

export function Policies() {
  return (
    <Page
      title="Policies"
      actions={
        <Opener label="Create policy" title="Create a policy" primary>
          {(close) => <Editor done={close} />}
        </Opener>
      }
    >
      <PagedTable<Policy>
        caption="Policies"
        queryKey={["policies"]}
        page={(query) => (api) => api.GET("/v1/policies", { params: { query } })}
        id={(policy) => policy.id}
        empty="No policy. The default effect of the environment decides on every token."
        columns={[
          ["Active", (policy) => <Active policy={policy} />],
          ["Name", (policy) => policy.name],
          ["Priority", (policy) => policy.priority],
          // biome-ignore lint/suspicious/noArrayIndexKey: only its position identifies a rule.
          ["Rules", (policy) => policy.rules.map((rule, at) => <Status key={at} value={rule.effect} />)],
          [
            "Actions",
            (policy) => (
              <div className="actions">
                <Opener label="Edit" about={policy.name} title={`Edit ${policy.name}`}>
                  {(close) => <Editor policy={policy} done={close} />}
                </Opener>
                <ActionButton
                  label="Delete"
                  about={policy.name}
                  danger
                  confirm="Its rules apply to no new token. This cannot be undone."
                  action={(api) => api.DELETE("/v1/policies/{id}", { params: { path: { id: policy.id } } })}
                />
              </div>
            ),
          ],
        ]}
      />
      <Simulator />
    </Page>
  );
}

function Active({ policy }: { policy: Policy }) {
  const mutation = useAction<Policy>();
  const params = { path: { id: policy.id } };
  const change =
    (is_active: boolean): Action<Policy> =>
    (api) =>
      api.PATCH("/v1/policies/{id}", { params, body: { is_active } });
  return (
    <>
      <Switch.Root
        className="switch"
        aria-label={`${policy.name} is active`}
        checked={policy.is_active}
        disabled={mutation.isPending}
        onCheckedChange={(is_active) => mutation.mutate(change(is_active))}
      >
        <Switch.Thumb className="thumb" />
      </Switch.Root>
      <CurlButton action={change(!policy.is_active)} about={`switch ${policy.name}`} />
      {mutation.error && <Notice error={mutation.error} />}
    </>
  );
}

/** Returns the first mistake in the text of rules that needs no server to find. */
function mistake(text: string | undefined): string | undefined {
  try {
    const rules: unknown = JSON.parse(text ?? "");
    if (!Array.isArray(rules) || rules.length === 0) return "must be a list of rules: [{…}]";
    const wrong = rules.findIndex((rule) => !EFFECTS.includes(rule?.effect));
    return wrong < 0 ? undefined : `rule ${wrong + 1}: effect must be one of ${EFFECTS.join(", ")}`;
  } catch (error) {
    return `is not JSON yet: ${error instanceof Error ? error.message : error}`;
  }
}

function Editor({ policy, done }: { policy?: Policy; done: () => void }) {
  const fields: Field[] = [
    { name: "name", label: "Name", required: true, initial: policy?.name },
    { name: "priority", label: "Priority", kind: "number", initial: String(policy?.priority ?? 100) },
    {
      name: "rules",
      label: "Rules",
      kind: "lines",
      required: true,
      initial: JSON.stringify(policy?.rules ?? EXAMPLE, null, 2),
      hint: "The matching rule with the highest priority decides.",
      check: mistake,
    },
  ];
  const body = ({ name = "", priority, rules }: Values) => ({
    name,
    priority: number(priority),
    rules: mistake(rules) ? [] : (JSON.parse(rules ?? "[]") as Rule[]),
  });
  const draft = (values: Values): Change =>
    policy ? { action: "update", id: policy.id, policy: body(values) } : { action: "create", policy: body(values) };
  return (
    <ActionForm
      fields={fields}
      submit={policy ? "Save" : "Create"}
      action={(values) => (api) =>
        policy
          ? api.PATCH("/v1/policies/{id}", { params: { path: { id: policy.id } }, body: body(values) })
          : api.POST("/v1/policies", { body: body(values) })
      }
      done={done}
      beside={(values) => <Simulator changes={[draft({ ...values, name: values.name ?? "This draft" })]} />}
    />
  );
}

/** Simulates a decision as if `changes` had been saved. */
function Simulator({ changes }: { changes?: Change[] }) {
  const [simulated, setSimulated] = useState("");
  const draft = JSON.stringify(changes ?? []);
  return (
    <section className="card" aria-label="Simulator">
      <h2>{changes ? "Simulate a decision with this draft" : "Simulate a decision"}</h2>
      <ActionForm
        fields={[
          { name: "agent", label: "Agent id", required: true },
          { name: "scope", label: "Scopes", required: true, hint: "Separated by spaces" },
          { name: "target", label: "Target service" },
          { name: "ttl", label: "Time to live in seconds", kind: "number" },
        ]}
        submit="Simulate"
        action={({ agent = "", scope, target, ttl }) =>
          (api) =>
            api.POST("/v1/policies/simulate", {
              body: { agent_id: agent, scope: words(scope), target_service: target, ttl: number(ttl), changes },
            })
          }
        done={() => setSimulated(draft)}
        // The decision on an earlier draft says nothing about this one.
        result={(result) => simulated === draft && <Decision result={result} />}
      />
    </section>
  );
}

function Decision({ result }: { result: Schema<"Simulation"> }) {
  return (
    <>
      <p>
        Decision: <Status value={result.decision} />
      </p>
      <ol>
        {result.matched.map((rule) => (
          <li key={`${rule.policy_id} ${rule.rule}`}>
            <Untrusted text={rule.policy_name} />, rule {rule.rule + 1}: {rule.effect} {visible(rule.error ?? "")}
          </li>
        ))}
      </ol>
    </>
  );
}
