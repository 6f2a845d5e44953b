// The form for one rule, with its description as a sentence.

import { Button, Divider, Group, Input, SegmentedControl, Select, Stack } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { useCan } from "../api/session";
import { ExpandButton } from "../ui/fields";
import { isId } from "../ui/name";
import { Panel } from "../ui/page";
import { MultiPicker } from "../ui/picker";
import { ExpressionField } from "./condition";
import { type FieldError, errorFor } from "./draft";
import { type Fields, OWN_FIELDS } from "./effects";
import { Pairs, ResourcesField, ScopesField, StageField, StringListField, ToolsField, unlessEmpty } from "./fields";
import { useResourcesOf } from "./resources";
import { EFFECT_OF, type Effect, type Rule, ruleName, STAGE_OF, type Stage, stageOf } from "./rules";
import { RuleBadge, RuleSentence } from "./sentence";

type ListField =
  | "except_tools"
  | "except_scopes"
  | "resources"
  | "scopes"
  | "target_services"
  | "owners"
  | "model_providers"
  | "model_names"
  | "frameworks"
  | "groups";

/** The effects that each stage offers. Call rules only restrict. */
const TITLES: Record<Stage, Partial<Record<Effect, string>>> = {
  token: { deny: "Deny", require_approval: "Approval", throttle: "Throttle", allow: "Allow" },
  call: { deny: "Deny", require_approval: "Approval", throttle: "Budget" },
};

const only = (rule: Rule, isKept: (field: keyof Rule) => boolean) =>
  Object.fromEntries(Object.entries(rule).filter(([field]) => isKept(field as keyof Rule))) as Rule;

/** Returns the rule with a new effect, dropping fields specific to the old one. */
function withEffect(rule: Rule, effect: Effect): Rule {
  const hasMessage = effect === "deny" || effect === "throttle";
  const kept = only(rule, (field) => (field === "message" ? hasMessage : !(field in EFFECT_OF)));
  return { ...kept, effect, ...(effect === "throttle" && { limit: 100, window_seconds: 3_600, per: "agent" }) };
}

/** Returns the rule for the other stage, dropping what that stage does not accept. */
function withStage(rule: Rule, stage: Stage): Rule {
  const kept = only(rule, (field) => (STAGE_OF[field] ?? stage) === stage);
  if (stage === "token") return kept;
  const per = kept.effect === "throttle" ? (kept.per ?? "agent") : undefined;
  return { ...(kept.effect === "allow" ? withEffect(kept, "deny") : kept), tools: ["*"], per };
}

type Props = {
  index: number;
  rule: Rule;
  onChange: (rule: Rule) => void;
  fieldErrors: FieldError[];
  menu: ReactNode;
  /** Makes the form collapsible. It stays open while it has errors. */
  fold?: { isOpen: boolean; toggle: () => void };
};

export function RuleForm({ index, rule, onChange, fieldErrors, menu, fold }: Props) {
  const fields: Fields = {
    rule,
    set: (some) => onChange({ ...rule, ...some }),
    error: (field) => errorFor(fieldErrors, field),
  };
  const stage = stageOf(rule);
  const effects = Object.entries(TITLES[stage]).map(([value, label]) => ({ value, label }));
  const Own = OWN_FIELDS[rule.effect];
  const isOpen = !fold || fold.isOpen || fieldErrors.length > 0;
  const toggle = fold && (
    <Button variant="subtle" size="compact-sm" aria-expanded={isOpen} onClick={fold.toggle}>
      {isOpen ? "Close" : "Edit"}
    </Button>
  );
  return (
    <Panel
      title={ruleName(index)}
      badge={<RuleBadge rule={rule} />}
      action={
        <Group gap={4}>
          {toggle}
          {menu}
        </Group>
      }
      description={<RuleSentence rule={rule} />}
    >
      {isOpen && (
        <Stack gap="sm">
          <StageField label="Applies to" value={stage} onChange={(chosen) => onChange(withStage(rule, chosen))} />
          <OtherStageErrors {...fields} />
          {stage === "call" && <CallSelectors {...fields} />}
          <SegmentedControl
            aria-label="Effect"
            fullWidth
            data={effects}
            value={rule.effect}
            onChange={(effect) => onChange(withEffect(rule, effect as Effect))}
          />
          {fields.error("effect") && <Input.Error>{fields.error("effect")}</Input.Error>}
          <Own {...fields} />
          <Divider
            label={stage === "call" ? "Only for these calls" : "For these requests"}
            labelPosition="left"
            mt={4}
          />
          <Selectors {...fields} />
        </Stack>
      )}
    </Panel>
  );
}

const listProps = ({ rule, set, error }: Fields, field: ListField) => ({
  value: rule[field] ?? [],
  onChange: (all: string[]) => set({ [field]: unlessEmpty(all) }),
  error: error(field),
});

/** Shows errors about fields that came from the YAML view, and that this stage's form does not have. */
function OtherStageErrors({ rule, error }: Fields) {
  return Object.entries(STAGE_OF)
    .filter(([field, stage]) => stage !== stageOf(rule) && error(field))
    .map(([field]) => (
      <Input.Error key={field}>
        Remove {field} in the YAML view. It {error(field)}
      </Input.Error>
    ));
}

const Condition = ({ rule, set, error }: Fields) => (
  <ExpressionField
    kind={stageOf(rule)}
    value={rule.condition}
    onChange={(condition) => set({ condition })}
    error={error("condition")}
  />
);

/** A call rule's resources, tools and condition. They come first, because a template may leave them to the user. */
function CallSelectors(fields: Fields) {
  const { rule, set, error } = fields;
  const resources = useResourcesOf(rule);
  const needsResource = Boolean(error("resources")) && !rule.resources?.length;
  return (
    <>
      <Pairs>
        <ResourcesField
          placeholder={needsResource ? "Choose one" : "Every resource"}
          description="The rule follows them when they are renamed or moved."
          {...listProps(fields, "resources")}
          {...(needsResource && { error: "Name the resource that runs these tools." })}
        />
        <ToolsField
          label="Tools"
          placeholder="Every tool"
          description="A * matches any text, as in delete_*"
          resources={resources}
          value={String(rule.tools) === "*" ? [] : (rule.tools ?? [])}
          onChange={(all) => set({ tools: unlessEmpty(all) ?? ["*"] })}
          error={error("tools")}
        />
        <ToolsField
          label="Except these tools"
          placeholder="No exceptions"
          resources={resources}
          {...listProps(fields, "except_tools")}
        />
        <ScopesField
          label="Except tools with these scopes"
          placeholder="No exceptions"
          resources={resources}
          {...listProps(fields, "except_scopes")}
        />
      </Pairs>
      <Condition {...fields} />
    </>
  );
}

function TokenSelectors(fields: Fields) {
  return (
    <>
      <ScopesField
        placeholder="Every scope"
        description="A * matches any text, as in db.*"
        resources={useResourcesOf(fields.rule)}
        {...listProps(fields, "scopes")}
      />
      <ResourcesField
        placeholder="Every service"
        description="The rule follows them when they are renamed or moved."
        {...listProps(fields, "resources")}
      />
    </>
  );
}

function Selectors(fields: Fields) {
  const { rule, set, error } = fields;
  const canPick = useCan()("agents:read");
  const isPicked = (text: string) => canPick && isId(text) && text.startsWith("agent_");
  const [picked, named] = [rule.agents?.filter(isPicked) ?? [], rule.agents?.filter((it) => !isPicked(it)) ?? []];
  const setAgents = (all: string[]) => set({ agents: unlessEmpty(all) });
  const [isOpened, open] = useState(false);
  const hasAdvanced =
    named.length > 0 ||
    [rule.target_services, rule.model_providers, rule.model_names, rule.frameworks, rule.groups, rule.signed].some(
      (it) => (it ?? null) !== null,
    );
  const list = (field: ListField) => listProps(fields, field);
  return (
    <>
      <Pairs>
        {!rule.tools && <TokenSelectors {...fields} />}
        {canPick && (
          <MultiPicker
            kind="agent"
            label="Agents"
            placeholder={named.length ? `By name: ${named.join(", ")}` : rule.agents ? undefined : "Every agent"}
            value={picked}
            onChange={(ids) => setAgents([...ids, ...named])}
            onUnpicked={(name) => setAgents([...new Set([...picked, ...named, name])])}
          />
        )}
        <StringListField label="Owners" placeholder="Every owner" {...list("owners")} />
      </Pairs>
      {!rule.tools && <Condition {...fields} />}
      {isOpened || hasAdvanced || error("agents") ? (
        <div onFocusCapture={() => open(true)}>
          <Pairs>
            <StringListField
              label="Agents by name"
              placeholder="Such as crawler-*"
              autoFocus={isOpened}
              value={named}
              onChange={(all) => setAgents([...picked, ...all])}
              error={error("agents")}
            />
            <StringListField
              label="On behalf of people in these groups"
              placeholder="With or without a person"
              {...list("groups")}
            />
            <StringListField label="Model providers" placeholder="Every provider" {...list("model_providers")} />
            <StringListField label="Models" placeholder="Every model" {...list("model_names")} />
            <StringListField label="Frameworks" placeholder="Every framework" {...list("frameworks")} />
            {!rule.tools && (
              <StringListField
                label="Target services"
                placeholder="Such as https://*.example.com"
                {...list("target_services")}
              />
            )}
            {!rule.tools && (
              <Select
                label="Signature"
                placeholder="Signed or not"
                clearable
                data={[
                  { value: "true", label: "Only signed requests" },
                  { value: "false", label: "Only unsigned requests" },
                ]}
                value={typeof rule.signed === "boolean" ? String(rule.signed) : null}
                onChange={(it) => set({ signed: it === null ? undefined : it === "true" })}
              />
            )}
          </Pairs>
        </div>
      ) : (
        <ExpandButton label="More filters" onClick={() => open(true)} />
      )}
    </>
  );
}
