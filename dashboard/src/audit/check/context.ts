// Shared by all audit checks: the evidence, the report, and the requirement that everything comes from one log.

import { count } from "../../ui/format";
import { type Checkpoint, ensure, type Key, openReceipt } from "./signed";

/** The user's inputs. If `shown` is set, it must match the event in the receipt. */
export type Evidence = {
  events?: Uint8Array;
  receipt?: string;
  checkpoint?: string;
  keys?: string;
  origin?: string;
  shown?: object;
};

/** Queries against one log on a node. `receipt` returns `undefined` for a pruned or nonexistent event. */
export type Node = {
  keys(): Promise<string>;
  checkpoint(): Promise<string>;
  receipt(seq: number): Promise<string | undefined>;
  consistency(from: number, to: number): Promise<string[]>;
};

/** `tone` is `waiting` if nothing failed but some part is unproven. `event` is the JSON that a receipt proves. */
export type Report = {
  tone: "good" | "waiting" | "bad";
  title: string;
  checked: string[];
  unchecked: string[];
  event?: string;
};

/** A check in progress. */
export type CheckContext = { keys: Key[]; origin: string; node: Node; report: Report; signal?: AbortSignal };

/** Requires a verified checkpoint to be for the expected log, because one key signs for all organizations. */
export function requireSameLog(checkpoint: Checkpoint, { origin }: CheckContext): Checkpoint {
  ensure(checkpoint.origin === origin, `It was signed for log ${checkpoint.origin}, not ${origin}.`);
  return checkpoint;
}

export function verifiedReceipt(receipt: string, context: CheckContext) {
  const opened = openReceipt(receipt, context.keys);
  requireSameLog(opened.checkpoint, context);
  return opened;
}

export const signedBy = (whose: string, { signer, size, origin }: Checkpoint) =>
  `Key ${signer} signed ${whose} checkpoint of ${count(size, "event")} for log ${origin}.`;
