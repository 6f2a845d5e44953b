// Replays the last week's token requests and calls against unsaved changes.

import { Button, List, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { type ReactNode, useState } from "react";
import { type Schema, send } from "../api/client";
import { useCan } from "../api/session";
import { count, number } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { Name } from "../ui/name";
import { Panel, Row, Rows } from "../ui/page";
import { Scopes } from "../ui/status";
import { Time } from "../ui/time";
import type { Change } from "./draft";
import { RuleLink } from "./origin";
import { useDebouncedQuery } from "./queries";
import type { Effect } from "./rules";

type Replay = Schema<"Replay">;

/** Changes to try out. Both flags are false while the server is validating them. */
export type DraftChanges = { changes: Change[] | undefined; isValid: boolean; isInvalid: boolean };

/** Requests replayed automatically after each pause in typing. The server's limit is ten times higher. */
const QUICK_LIMIT = 10_000;
const GROUPS_SHOWN = 5;
const REPLAY_FRESH_MS = 60_000;

/** `planned` lists all changes of the plan that `changes` belong to, if there is one. */
type ReplayProps = DraftChanges & { planned?: Schema<"PlannedChange">[] };

/** The kinds of objects besides policies whose changes can affect decisions. */
const DECIDING_KINDS = ["agent", "resource", "settings"];

/** Replays `changes` without a pause. It shares the result of a `ReplayPanel` that shows the same changes. */
export function useQuickReplay(changes: Change[] | undefined, enabled: boolean) {
  const body = { changes: changes ?? [], changed_resources: [], limit: QUICK_LIMIT };
  return useQuery({
    queryKey: ["replay", JSON.stringify(body)],
    queryFn: ({ signal }) => send((api) => api.POST("/v1/policies/replay", { body, signal })),
    enabled,
    gcTime: 0,
    staleTime: REPLAY_FRESH_MS,
  });
}

export function ReplayPanel({ changes, isValid, isInvalid, planned = [] }: ReplayProps) {
  const changed_resources = planned.flatMap(({ kind, id }) => (kind === "resource" && id ? [id] : []));
  const changesMore = planned.some(({ kind, action }) => action !== "create" && DECIDING_KINDS.includes(kind));

  const canReplay = useCan()("audit:read");
  const [thorough, setThorough] = useState("");
  const isQuick = thorough !== JSON.stringify(changes);
  const isIdle = changes?.every((change) => change.action === "update" && Object.keys(change.policy).length === 0);

  const body =
    canReplay && changes && isValid && !isIdle
      ? { changes, changed_resources, limit: isQuick ? QUICK_LIMIT : undefined }
      : undefined;
  const replay = useDebouncedQuery("replay", body, 400, (request) => (api) => api.POST("/v1/policies/replay", request));

  const instead =
    (!canReplay && "Replaying past requests requires the audit:read permission.") ||
    (isInvalid && "The replay will run once the draft is complete and valid.") ||
    (isIdle && "Change a rule to see how it would have affected past requests.");

  return (
    <Panel title="What this would have changed" action={<span className="dimmed">Last 7 days</span>}>
      <div aria-live="polite">
        {instead ? (
          <Text c="dimmed">{instead}</Text>
        ) : (
          <Loaded query={replay} what="the replay">
            {(result) => (
              <Stack gap="sm">
                <Skipped replay={result} changes={changes} />
                {changesMore && (
                  <Text>
                    <b>No verdict</b> on the changes to agents, resources and settings: a replay uses the current ones.
                  </Text>
                )}
                <Summary replay={result} isComplete={!changesMore && result.verdict !== "incomplete"} />
                <Groups groups={result.groups} changes={changes} />
                <Caveats replay={result} />
                {isQuick && result.stopped?.reason === "limit" && (
                  <Button variant="default" size="xs" onClick={() => setThorough(JSON.stringify(changes))}>
                    Replay more requests
                  </Button>
                )}
              </Stack>
            )}
          </Loaded>
        )}
      </div>
    </Panel>
  );
}

const OUTCOMES: Record<keyof Replay["changed_to"], string> = {
  deny: "been denied",
  require_approval: "needed approval",
  allow: "been allowed",
  other_scopes: "received different scopes",
};

const SKIP_REASONS: Record<Schema<"SkippedRule">["reason"], string> = {
  throttle: "a replay does not count what budgets have spent",
  unrecorded_argument: "the outcome depends on an argument that the audit log does not record",
  shortened_target: "the outcome depends on a part of a URL that the audit log does not record",
  resource: "it covers a resource that is new or changes too",
  approvers: "the same requests would need approval, but on other terms",
};

/** Names the rules that the replay could not evaluate. It comes first, so that no count is misread. */
function Skipped({ replay: { skipped_rules, more_skipped_rules }, changes }: { replay: Replay; changes?: Change[] }) {
  if (!skipped_rules.length) return null;
  const total = skipped_rules.length + more_skipped_rules;
  return (
    <div>
      <Text>
        <b>No verdict</b> on {count(total, "rule")} that the replay cannot evaluate:
      </Text>
      <List size="sm">
        {skipped_rules.slice(0, GROUPS_SHOWN).map(({ policy_id, policy_name, rule, reason, is_proposed }) => (
          <List.Item key={`${policy_id} ${rule}`}>
            <RuleLink id={policy_id} name={policy_name} rule={rule} changes={changes} />
            {!is_proposed && " (before the change)"}: {SKIP_REASONS[reason]}
          </List.Item>
        ))}
        {total > GROUPS_SHOWN && <List.Item>and {count(total - GROUPS_SHOWN, "more rule")}</List.Item>}
      </List>
    </div>
  );
}

function Summary({ replay, isComplete }: { replay: Replay; isComplete: boolean }) {
  const { examined, changed, changed_to, stopped } = replay;
  const requests = `${stopped ? "the newest " : ""}${count(examined, "request")}`;
  if (!examined) return <Text>No requests could be replayed.</Text>;
  if (!changed && !isComplete) return null;
  if (!changed)
    return (
      <Text>
        <b>Nothing</b> would have changed for {requests}.
      </Text>
    );

  const outcomes = Object.entries(OUTCOMES)
    .map(([key, text]) => [changed_to[key as keyof typeof OUTCOMES], text] as const)
    .filter(([n]) => n);
  const all = outcomes.map(([n, text]) => `${number(n)} would have ${text}`).join(", ");
  return (
    <Text>
      <Text span fz="xl" fw={650}>
        {number(changed)}
      </Text>{" "}
      of {requests} would have {outcomes.length === 1 ? <b>{outcomes[0]?.[1]}</b> : `had a different outcome: ${all}`}.
    </Text>
  );
}

const VERDICTS: Record<Effect, string> = {
  allow: "allowed",
  deny: "denied",
  require_approval: "held for approval",
  throttle: "throttled",
};

function Groups({ groups, changes }: { groups: Replay["groups"]; changes?: Change[] }) {
  const [isAll, showAll] = useState(false);
  if (!groups.length) return null;
  const outcome = ({ decision, policy_id, policy_name, rule, withheld_scope }: Schema<"ReplayOutcome">) => (
    <>
      {VERDICTS[decision]}
      {withheld_scope.length > 0 && (
        <>
          {" "}
          without <Scopes scopes={withheld_scope} most={3} />
        </>
      )}
      {policy_id && (
        <>
          {" "}
          by <RuleLink id={policy_id} name={policy_name} rule={rule} changes={changes} />
        </>
      )}
    </>
  );
  return (
    <>
      <Rows>
        {groups
          .slice(0, isAll ? undefined : GROUPS_SHOWN)
          .map(({ agent_id, agent_name, scope, tool, current, proposed, requests, examples: [newest] }) => (
            <Row
              key={newest?.seq}
              after={
                <Link
                  to="/audit/$id"
                  params={{ id: String(newest?.seq) }}
                  target="_blank"
                  title="Opens the newest of these requests in a new tab"
                >
                  {number(requests)}×
                </Link>
              }
            >
              <Name id={agent_id} name={agent_name} /> {tool && "calling "}
              <Scopes scopes={tool ? [tool] : scope} most={3} />
              <Text size="xs" c="dimmed" mt={2} component="div">
                {outcome(current)} → {outcome(proposed)}
              </Text>
            </Row>
          ))}
      </Rows>
      {!isAll && groups.length > GROUPS_SHOWN && (
        <Button variant="subtle" size="compact-sm" mr="auto" onClick={() => showAll(true)}>
          Show {number(groups.length - GROUPS_SHOWN)} more
        </Button>
      )}
    </>
  );
}

/** Lists what the replay skipped or could not determine. */
function Caveats({ replay }: { replay: Replay }) {
  const { stopped, pruned, uncertain, unjudged, ungrouped, not_replayed } = replay;
  const { summarized, ...lostAccess } = not_replayed;
  const skipped = Object.values(lostAccess).reduce((sum, n) => sum + n, 0);

  const notes: Record<string, ReactNode> = {
    stopped: stopped && (
      <>
        The replay only goes back to <Time at={stopped.at} />
        {stopped.reason === "time" && ", because it timed out"}.
      </>
    ),
    pruned: pruned && (
      <>
        Events from before <Time at={pruned.at} /> have been pruned.
      </>
    ),
    uncertain:
      uncertain > 0 &&
      `The outcome of ${count(uncertain, "request")} is uncertain: a rule reads parts of a URL that events do not record.`,
    unjudged:
      unjudged > 0 &&
      `Could not judge ${count(unjudged, "call")}: a rule reads an argument that the audit log does not record. Add it to the tool's audited arguments to judge future calls.`,
    skipped:
      skipped > 0 && `Skipped ${count(skipped, "request")} from agents or people who have since lost this access.`,
    summarized: summarized > 0 && `Skipped ${count(summarized, "denial")} logged without details.`,
    ungrouped: ungrouped > 0 && `The list omits ${count(ungrouped, "changed request")}.`,
  };

  const given = Object.entries(notes).filter(([, note]) => note);
  if (!given.length) return null;
  return (
    <List size="xs" c="dimmed" listStyleType="none" p={0} spacing={2}>
      {given.map(([key, note]) => (
        <List.Item key={key}>{note}</List.Item>
      ))}
    </List>
  );
}
