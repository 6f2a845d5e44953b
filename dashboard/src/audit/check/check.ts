// Verifies a receipt, checkpoint or export, and reports exactly what was and was not proven.
//
// Anything the user did not supply is fetched from the node and verified like the rest. The exceptions are the keys and
// the log name, so the report states where those came from.

import { count, number } from "../../ui/format";
import {
  type CheckContext,
  type Evidence,
  type Node,
  requireSameLog,
  verifiedReceipt,
  type Report,
  signedBy,
} from "./context";
import { checkExport } from "./export";
import { ensure, eventOf, hashFrom, openCheckpoint, VerificationError, readKeys } from "./signed";
import { isConsistent } from "./tree";

function checkReceipt(receipt: string, shown: object | undefined, context: CheckContext) {
  const { event, checkpoint } = verifiedReceipt(receipt, context);
  const isShown = !shown || eventOf(new TextEncoder().encode(JSON.stringify(shown))).text === event.text;
  ensure(isShown, "The receipt is for a different event than the one on this page.");

  context.report.title = `Event ${number(event.seq)} is verified.`;
  context.report.event = shown ? undefined : event.text;
  context.report.checked.push(
    `The event ${shown ? "on this page is the one in the receipt, and it " : ""}matches its hash.`,
    `The inclusion proof links that hash, at position ${number(event.seq)}, to the root of the receipt's checkpoint.`,
    signedBy("that", checkpoint),
  );
  context.report.unchecked.push("Any other event in the log.");
}

async function checkCheckpoint(note: string, context: CheckContext) {
  const own = requireSameLog(openCheckpoint(note, context.keys), context);
  context.report.checked.push(signedBy("your", own));

  const now = requireSameLog(openCheckpoint(await context.node.checkpoint(), context.keys), context);
  context.report.checked.push(signedBy("the node's current", now));
  ensure(own.size <= now.size, `The log has lost events: it now has only ${number(now.size)}.`);

  const proof = (await context.node.consistency(own.size, now.size)).map((hash) =>
    hashFrom(hash, "A line in the node's proof"),
  );
  ensure(isConsistent(own, now, proof), "The log was rewritten: it does not start with the events in your checkpoint.");

  context.report.title = `The log still starts with the ${count(own.size, "event")} in your checkpoint.`;
  context.report.checked.push("The node's consistency proof links your checkpoint's root to the current root.");
  context.report.unchecked.push("Whether the nodes can still serve these events. Verify an export to confirm that.");
}

/** Verifies the export if there is one, otherwise the receipt or the checkpoint. Throws if the check cannot be run. */
export async function check(evidence: Evidence, node: Node, signal?: AbortSignal): Promise<Report> {
  const report: Report = { tone: "good", title: "", checked: [], unchecked: [] };
  const keys = readKeys(evidence.keys ?? (await node.keys()));
  const origin = evidence.origin ?? (await node.checkpoint()).split("\n")[0] ?? "";
  const context = { keys, origin, node, report, signal };

  try {
    if (evidence.events) await checkExport(evidence.events, evidence, context);
    else if (evidence.receipt !== undefined) checkReceipt(evidence.receipt, evidence.shown, context);
    else await checkCheckpoint(evidence.checkpoint ?? "", context);
  } catch (error) {
    if (!(error instanceof VerificationError)) throw error;
    const source = evidence.keys ? "You supplied the log keys." : "The log keys came from this node.";
    return { tone: "bad", title: error.message, checked: report.checked, unchecked: [`Everything else. ${source}`] };
  }

  if (!evidence.events && evidence.receipt !== undefined && evidence.checkpoint !== undefined)
    report.unchecked.push("Your checkpoint. Verify it separately.");
  if (evidence.keys) report.checked.push("The log key is one you supplied.");
  else
    report.unchecked.push(
      "Who owns that key. It was just fetched from this node, so it proves nothing about the operator. Use a key you saved earlier.",
    );
  if (!evidence.origin) report.unchecked.push("Whether this is your log's name. The name came from this node.");

  return {
    ...report,
    unchecked: [
      ...report.unchecked,
      "Whether the events and their timestamps are accurate. The cluster has only committed to them.",
    ],
  };
}
