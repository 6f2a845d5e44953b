// The form for a simulated token request or call.

import { Autocomplete, Checkbox, MultiSelect, Select, Stack, TextInput } from "@mantine/core";
import { useState } from "react";
import type { Schema } from "../api/client";
import { get } from "../api/hooks";
import { useCan } from "../api/session";
import { ROLES } from "../people/roles";
import { ExpandButton, JsonField } from "../ui/fields";
import { MultiPicker, Picker, TargetField } from "../ui/picker";
import { filterOptions } from "../ui/matching";
import { normalized } from "./applying";
import { below, type FieldError, errorFor } from "./draft";
import { ScopesField, SecondsField, StageField, StringListField, toolNames, unlessEmpty } from "./fields";
import { useResources } from "./resources";
import type { Stage } from "./rules";

type Call = { tool: string; arguments: string };

/** A request as entered in the form. A call's `arguments` are a JSON string. */
export type Request = Partial<Omit<Schema<"Simulate">, "changes" | "call">> & { call?: Call };

const SOURCES: Record<NonNullable<Request["source"]>, string> = {
  api_key: "An API key",
  agent: "The agent itself",
  consent: "A person's consent",
  assertion: "An identity provider's assertion",
  exchange: "A token exchange",
  exchange_to_new_target: "A token exchange for a different resource",
};

type Props = { request: Request; onChange: (request: Request) => void; fieldErrors: FieldError[] };
type Fields = { request: Request; set: (fields: Request) => void; error: (field: string) => string | undefined };

/** Returns the resource at `target`, or all resources if there is none. */
function useTargeted(target: Request["target_service"]) {
  const all = useResources();
  const targeted = all.filter(({ identifier }) => normalized(identifier) === normalized(target ?? ""));
  return targeted.length ? targeted : all;
}

export function RequestForm({ request, onChange, fieldErrors }: Props) {
  const set = (fields: Request) => onChange({ ...request, ...fields });
  // An error can be about one argument, such as `call.arguments.cents`.
  const error = (field: string) => errorFor(fieldErrors, field) ?? below(fieldErrors, `${field}.`)[0]?.message;

  const [isOpened, open] = useState(() => Boolean(request.ttl ?? request.intent));
  const { agent_id, scope, target_service, person, call } = request;
  const resources = useTargeted(target_service);
  const fields = { request, set, error };

  const choose = (stage: Stage) =>
    onChange({
      agent_id,
      scope,
      target_service,
      person,
      call: stage === "call" ? { tool: "", arguments: "" } : undefined,
    });

  return (
    <Stack gap="sm">
      <StageField label="Kind of request" value={call ? "call" : "token"} onChange={choose} />
      <Picker
        kind="agent"
        label="Agent"
        placeholder="Search by name"
        value={agent_id}
        onChange={(id) => set({ agent_id: id ?? undefined })}
        error={error("agent_id")}
      />
      <TargetField
        label="Resource"
        placeholder={call ? "The URL of a registered resource" : "Any resource"}
        value={target_service ?? ""}
        onChange={(target) => set({ target_service: target || undefined })}
        error={error("target_service")}
      />
      {call && <CallFields call={call} tools={toolNames(resources)} {...fields} />}
      <ScopesField
        label={call ? "Required scopes" : "Requested scopes"}
        placeholder={call ? "The tool's own, if the resource lists it" : "Such as db.write"}
        resources={resources}
        value={scope ?? []}
        onChange={(scope) => set({ scope })}
        error={error("scope")}
      />
      {isOpened ? (
        <>
          {call ? <DelegatorsField {...fields} /> : <TokenFields {...fields} />}
          <Checkbox
            label="It acts on behalf of a person"
            checked={Boolean(person)}
            onChange={({ target }) => set({ person: target.checked ? {} : undefined })}
          />
          {person && <PersonFields person={person} onChange={(person) => set({ person })} error={error} />}
        </>
      ) : (
        <ExpandButton
          label={call ? "Delegation and person" : "Lifetime, intent and person"}
          onClick={() => open(true)}
        />
      )}
    </Stack>
  );
}

function CallFields({ call, tools, set, error }: Fields & { call: Call; tools: string[] }) {
  return (
    <>
      <Autocomplete
        filter={filterOptions}
        label="Tool"
        placeholder="Such as refund"
        data={tools}
        value={call.tool}
        onChange={(tool) => set({ call: { ...call, tool } })}
        error={error("call.tool")}
      />
      <JsonField
        label="Arguments"
        placeholder='{"order": 8, "cents": 4900}'
        minRows={2}
        value={call.arguments}
        onChange={({ target }) => set({ call: { ...call, arguments: target.value } })}
        error={error("call.arguments")}
      />
    </>
  );
}

const DelegatorsField = ({ request, set, error }: Fields) => (
  <MultiPicker
    kind="agent"
    label="Delegated by"
    placeholder="No other agent"
    value={request.delegated_by ?? []}
    onChange={(ids) => set({ delegated_by: unlessEmpty(ids) })}
    error={error("delegated_by")}
  />
);

const TokenFields = ({ request, set, error }: Fields) => (
  <>
    <Select
      label="Source"
      placeholder={SOURCES[request.person ? "consent" : "api_key"]}
      data={Object.entries(SOURCES).map(([value, label]) => ({ value, label }))}
      value={request.source ?? null}
      onChange={(source) => set({ source: source as Request["source"] })}
    />
    <SecondsField
      label="Lifetime"
      otherwise={300}
      value={request.ttl}
      onChange={(ttl) => set({ ttl })}
      error={error("ttl")}
    />
    <TextInput
      label="Intent"
      value={request.intent ?? ""}
      onChange={({ target }) => set({ intent: target.value || undefined })}
      error={error("intent")}
    />
    <Checkbox
      label="The agent signs the request"
      checked={request.signed ?? false}
      onChange={({ target }) => set({ signed: target.checked })}
    />
  </>
);

type Person = Schema<"SimulatedPerson">;
type PersonProps = { person: Person; onChange: (person: Person) => void; error: (field: string) => string | undefined };

function PersonFields({ person, onChange, error }: PersonProps) {
  const canPick = useCan()("people:read");
  const [failure, setFailure] = useState<string>();
  const pick = async (id: string | null) => {
    setFailure(undefined);
    if (!id) return onChange({ ...person, id });
    try {
      const { roles, groups, groups_unknown_reason } = await get("/v1/people/{id}", { path: { id } });
      onChange({ id, roles, groups, groups_unknown: groups_unknown_reason !== null });
    } catch (error) {
      setFailure((error as Error).message);
    }
  };
  return (
    <>
      {canPick && (
        <Picker
          kind="person"
          label="Person"
          placeholder="Anyone with these roles and groups"
          clearable
          value={person.id}
          onChange={pick}
          error={failure}
        />
      )}
      <MultiSelect
        label="Roles"
        data={ROLES}
        value={person.roles ?? ["member"]}
        onChange={(roles) => onChange({ ...person, roles: roles as Person["roles"] })}
        error={error("person.roles")}
      />
      <StringListField
        label="Groups"
        value={person.groups ?? []}
        onChange={(groups) => onChange({ ...person, groups })}
        disabled={person.groups_unknown ?? false}
        error={error("person.groups")}
      />
      <Checkbox
        label="Their groups are unknown"
        checked={person.groups_unknown ?? false}
        onChange={({ target }) => onChange({ ...person, groups_unknown: target.checked })}
      />
    </>
  );
}
