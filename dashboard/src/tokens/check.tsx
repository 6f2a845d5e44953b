// Checks a pasted token as a service would, and says which conditions that has covered.

import { Alert, SimpleGrid, TagsInput, Text } from "@mantine/core";
import { useForm } from "@mantine/form";
import type { ReactNode } from "react";
import type { Schema } from "../api/client";
import { useFound } from "../api/hooks";
import { useIdentity } from "../api/session";
import { Checker, TokenField } from "../ui/checker";
import { isJson, JsonField, More, parsed } from "../ui/fields";
import { Foreign } from "../ui/foreign";
import { orNull } from "../ui/form";
import { Loaded } from "../ui/loaded";
import { Name, Target } from "../ui/name";
import { Panel, Row, Rows } from "../ui/page";
import { useParam } from "../ui/params";
import { TargetField } from "../ui/picker";
import { Scopes, Status } from "../ui/status";
import { exact, Time } from "../ui/time";

/** The conditions, in the order in which a node examines them. */
const CONDITIONS = ["signature", "life", "tenant", "service", "scopes", "action"] as const;
type Condition = (typeof CONDITIONS)[number];

/** The condition that each reason breaks, and the reason in words. */
const REASONS: Record<Schema<"Reason">, [Condition, string]> = {
  malformed: ["signature", "This text is not a token. The search at the top also knows API keys and other secrets."],
  unknown_key: ["signature", "No signing key of this cluster has signed it."],
  bad_signature: ["signature", "Its signature is wrong: it was altered, cut short or forged."],
  revoked: ["life", "It was revoked: alone, with all tokens of its agent, or with its signing key."],
  agent_revoked: ["life", "Its agent was revoked."],
  organization_suspended: ["life", "An operator has suspended its organisation."],
  origin_revoked: [
    "life",
    "What it derives from has ended: a token, an agent, a connection, or the rights of a person.",
  ],
  expired: ["life", "It has expired."],
  not_issued: [
    "life",
    "Its signature is right, but this cluster never issued it. Someone else has a signing key: tell an operator now.",
  ],
  agent_paused: ["life", "Its agent is paused."],
  origin_paused: ["life", "An agent from whose token it derives is paused."],
  wrong_environment: ["tenant", "It belongs to the other environment."],
  wrong_organization: ["tenant", "It belongs to another organisation."],
  wrong_target: ["service", "It is for another service, or your settings demand that a check names the service."],
  insufficient_scope: ["scopes", "It does not cover all of these scopes."],
  single_use: [
    "action",
    "It works once, so only a service that uses it up can accept it. This check has not used it up.",
  ],
  not_single_use: ["action", "It is not for single use."],
  wrong_details: ["action", "It names another action than this check. Enter the action under “More options”."],
  consumed: ["action", "It was for single use, and is used up."],
};

type Values = { token: string; target_service: string; required_scope: string[]; authorization_details: string };

const bare = (token: string) => token.trim().replace(/^(authorization:\s*)?bearer\s+/i, "");

export function TokenCheck() {
  const { organization_id, environment } = useIdentity();
  const [service = ""] = useParam("service");
  const form = useForm<Values>({
    initialValues: { token: "", target_service: service, required_scope: [], authorization_details: "" },
    validate: { authorization_details: isJson },
  });
  const bodyOf = (values: Values): Schema<"VerifyToken"> => ({
    token: bare(values.token),
    target_service: orNull(values.target_service.trim()),
    required_scope: orNull(values.required_scope),
    authorization_details: parsed(values.authorization_details),
    organization_id,
    environment,
  });
  return (
    <Panel
      title="Would a service accept this token?"
      description="The token goes only to this node, and never into an address or a log."
    >
      <Checker
        form={form}
        action={(values) => (api) => api.POST("/v1/tokens/verify", { body: bodyOf(values) })}
        result={(verdict, at) => <Outcome verdict={verdict} asked={form.values} at={at} />}
      >
        <TokenField placeholder={`rai_${environment}_…`} {...form.getInputProps("token")} />
        <SimpleGrid cols={{ base: 1, sm: 2 }}>
          <TargetField
            label="Service"
            placeholder="The one that has received it"
            {...form.getInputProps("target_service")}
          />
          <TagsInput
            label="Scopes"
            placeholder="Those that the call needs"
            splitChars={[",", " "]}
            {...form.getInputProps("required_scope")}
          />
        </SimpleGrid>
        <More form={form} fields={["authorization_details"]}>
          <JsonField
            label="The action that the service is asked to do"
            description="Authorization details (RFC 9396)."
            {...form.getInputProps("authorization_details")}
          />
        </More>
      </Checker>
    </Panel>
  );
}

function Outcome({ verdict, asked, at }: { verdict: Schema<"Verdict">; asked: Values; at: string }) {
  const { environment } = useIdentity();
  const service = asked.target_service.trim();
  const unasked: Partial<Record<Condition, boolean>> = { service: !service, scopes: !asked.required_scope.length };
  const [broken, reason] = "reason" in verdict ? REASONS[verdict.reason] : [];
  const texts: Record<Condition, ReactNode> = {
    signature: "This cluster has signed it.",
    life: "It has not expired, and is neither revoked nor paused.",
    tenant: `It belongs to your organisation, and to the ${environment} environment.`,
    service: service ? (
      <>
        It is meant for <Foreign text={service} />.
      </>
    ) : (
      "It is meant for the service. You have named none."
    ),
    scopes: unasked.scopes ? (
      "It covers the scopes of the call. You have named none."
    ) : (
      <>
        It covers <Scopes scopes={asked.required_scope} />.
      </>
    ),
    action: asked.authorization_details.trim()
      ? "It allows exactly this action."
      : "It is not limited to one use or one action.",
  };
  const badge = (condition: Condition) => {
    if (condition === broken) return <Status status="no" tone="bad" />;
    const isReached = !broken || CONDITIONS.indexOf(condition) < CONDITIONS.indexOf(broken);
    return isReached && !unasked[condition] ? <Status status="yes" tone="good" /> : <Status status="not checked" />;
  };
  const isPartial = unasked.service || unasked.scopes;
  const title = reason
    ? "Not valid"
    : isPartial
      ? "Valid, as far as it was checked"
      : "Valid for this service and these scopes";
  return (
    <>
      <Alert color={reason ? "red" : "teal"} role="none" title={title}>
        {"reason" in verdict ? reason : <Holder token={verdict} />}
        {broken && broken !== "signature" && <Whose token={bare(asked.token)} />}
      </Alert>
      <Rows>
        {CONDITIONS.map((condition) => (
          <Row key={condition} before={badge(condition)}>
            {texts[condition]}
          </Row>
        ))}
      </Rows>
      <span className="dimmed">Checked on {exact(at)}.</span>
    </>
  );
}

function Holder({ token }: { token: Schema<"ValidToken"> }) {
  return (
    <Text>
      <Name id={token.token_id} /> allows <Name id={token.agent_id} /> <Scopes scopes={token.scope} /> at{" "}
      <Target target={token.target_service} />
      {token.subject && (
        <>
          , on behalf of <Name id={token.subject} />
        </>
      )}
      . It expires <Time at={token.expires_at} />.
    </Text>
  );
}

/** A refusal says nothing about the token, but the search can. */
function Whose({ token }: { token: string }) {
  const found = useFound(token);
  return (
    <Loaded query={found} what="the owner of the token" height={20}>
      {({ data: [it] }) =>
        it?.agent_id && (
          <Text>
            It is <Name id={it.id} /> of <Name id={it.agent_id} />.
          </Text>
        )
      }
    </Loaded>
  );
}
