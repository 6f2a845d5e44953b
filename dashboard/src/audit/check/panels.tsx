// What the node itself says about its log: its own check, its signed checkpoint, and its keys.

import { toServerTime } from "../../api/clock";
import { Button, Stack } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import type { Schema } from "../../api/client";
import { EVERY, get } from "../../api/hooks";
import { Id, Snippet } from "../../ui/copy";
import { download } from "../../ui/download";
import { count, number } from "../../ui/format";
import { Failure, Loaded } from "../../ui/loaded";
import { Facts, Panel } from "../../ui/page";
import { exact } from "../../ui/time";
import { checkpointOf, type Log, logKeys } from "../log";
import type { Report } from "./case";
import { ReportView } from "./report";

function reportOf({ ok, first_seq, first_bad_seq, length, head_hash }: Schema<"AuditVerified">, at: number): Report {
  const pruned = first_seq > 1 ? [`The first ${count(first_seq - 1, "event")}, which the retention has pruned.`] : [];
  const unchecked = [
    ...pruned,
    "The copies of other nodes.",
    "That this node tells the truth. Only your own files can show that.",
  ];
  if (!ok)
    return {
      tone: "bad",
      title: `This node's copy is damaged at event ${number(first_bad_seq ?? length)}. Tell its operator.`,
      checked: [],
      unchecked,
    };
  const checked = [
    `On ${exact(new Date(at).toISOString())}, the node computed the hashes and the tree of these events again.`,
    `They match what it stores and signs. The last hash was ${head_hash}.`,
  ];
  return {
    tone: "good",
    title: `The node has found ${count(length - first_seq + 1, "event")} intact.`,
    checked,
    unchecked,
  };
}

export function NodeCheck({ log }: { log: Log }) {
  const verifying = useMutation({ mutationFn: () => get("/v1/audit/verify", { query: log }) });
  return (
    <Panel
      title="Let the node check itself"
      description="This finds damage on the node's disk. For a long log, it takes a while."
    >
      <Stack gap="md">
        <Button variant="default" mr="auto" loading={verifying.isPending} onClick={() => verifying.mutate()}>
          Verify on the node
        </Button>
        {verifying.error && <Failure error={verifying.error} title="The node has not checked the log." />}
        {verifying.data && <ReportView report={reportOf(verifying.data, toServerTime(verifying.submittedAt))} />}
      </Stack>
    </Panel>
  );
}

const Save = ({ name, text, children }: { name: string; text: string; children: string }) => (
  <Button variant="default" mr="auto" onClick={() => download(name, text)}>
    {children}
  </Button>
);

export function SignedHead({ log }: { log: Log }) {
  const checkpoint = useQuery({
    queryKey: ["checkpoint", log],
    queryFn: () => checkpointOf(log),
    refetchInterval: EVERY.seldom,
  });
  const keys = useQuery({ queryKey: ["log keys"], queryFn: logKeys });
  return (
    <>
      <Panel
        title="Signed checkpoint"
        description="Save it where no operator can change it. It then exposes every rewrite of the events so far."
      >
        <Loaded query={checkpoint} what="the checkpoint">
          {(note) => {
            const [origin = "", size = "", root = ""] = note.split("\n");
            return (
              <Stack gap="sm">
                <Facts facts={{ Events: number(Number(size)), Log: <Id id={origin} />, Root: <Id id={root} /> }} />
                <Save name={`audit-${size}.checkpoint`} text={note}>
                  Download the checkpoint
                </Save>
              </Stack>
            );
          }}
        </Loaded>
      </Panel>
      <Panel
        title="Log keys"
        description="Save them once. A key that comes together with a proof shows nothing about the operator."
      >
        <Loaded query={keys} what="the log keys">
          {(text) => (
            <Stack gap="sm">
              <Snippet code={text.trim()} label="the log keys" />
              <Save name="audit.keys" text={text}>
                Download the keys
              </Save>
            </Stack>
          )}
        </Loaded>
      </Panel>
    </>
  );
}
