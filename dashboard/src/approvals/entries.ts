// The inbox's state. Only the user changes which request is open: a refresh never does, and never reorders the rows.

import { type Outcome, reportOfOutcome } from "./decisions";
import type { Approval } from "./request";

export type Entry = {
  approval: Approval;
  /** Whether the latest response included it. */
  isListed: boolean;
  /** Set if it arrived while the inbox was open. A decision never moves on to such a request. */
  isNew: boolean;
  /** What came of the user's decision. */
  outcome?: Outcome;
};

export type State = {
  entries: Entry[];
  openId?: string;
  /** Whether the user has acted. Until then, the open request does not take the focus. */
  isInUse: boolean;
  /** The latest decision on a single request. */
  last?: { approval: Approval; outcome: Outcome };
};

export type Change =
  | { type: "listed"; approvals: Approval[] }
  | { type: "opened"; id: string }
  | { type: "stepped"; by: 1 | -1 }
  | { type: "decided"; id: string }
  | { type: "batched"; ids: string[] }
  | { type: "settled"; id: string; outcome: Outcome }
  | { type: "cleared" };

/** Whether it still awaits the user's decision. */
export const isWaiting = ({ isListed, outcome }: Entry) => isListed && (!outcome || outcome.state === "failed");

export const needsAttention = ({ outcome }: Entry) => outcome !== undefined && reportOfOutcome(outcome).needsAttention;

const hasRow = (entry: Entry, openId?: string) =>
  entry.approval.id === openId || isWaiting(entry) || needsAttention(entry);

export const rowsOf = ({ entries, openId }: State) => entries.filter((entry) => hasRow(entry, openId));

export function initialState(approvals: Approval[]): State {
  const entries = approvals.map((approval) => ({ approval, isListed: true, isNew: false }));
  return { entries, openId: approvals[0]?.id, isInUse: false };
}

function withListed(state: State, approvals: Approval[]): State {
  const listed = new Map(approvals.map((approval) => [approval.id, approval]));
  const entries: Entry[] = [];
  for (const entry of state.entries) {
    const current = listed.get(entry.approval.id);
    listed.delete(entry.approval.id);

    // A response that was fetched before the user's decision must not undo it.
    const approval = current && entry.outcome?.state !== "done" ? current : entry.approval;
    const updated = { ...entry, approval, isListed: current !== undefined };
    if (current || entry.outcome?.state === "sending" || hasRow(updated, state.openId)) entries.push(updated);
  }

  for (const approval of listed.values()) entries.push({ approval, isListed: true, isNew: true });
  return { ...state, entries };
}

/** Opening a new request on purpose admits all that have arrived so far. */
function withOpen(state: State, id: string): State {
  const isNew = state.entries.some((entry) => entry.approval.id === id && entry.isNew);
  const entries = isNew ? state.entries.map((entry) => ({ ...entry, isNew: false })) : state.entries;
  return { ...state, entries, openId: id, isInUse: true };
}

function withStep(state: State, by: 1 | -1): State {
  const rows = rowsOf(state);
  const index = rows.findIndex(({ approval }) => approval.id === state.openId);
  const next = index < 0 ? (rows.find(isWaiting) ?? rows[0]) : rows[index + by];
  return next ? withOpen(state, next.approval.id) : state;
}

function withSending(entries: Entry[], ids: string[]): Entry[] {
  return entries.map((entry) =>
    ids.includes(entry.approval.id) ? { ...entry, outcome: { state: "sending" } } : entry,
  );
}

/** Moves on to the next undecided request, or else back to one that was skipped. */
function withDecision(state: State, id: string): State {
  const index = state.entries.findIndex(({ approval }) => approval.id === id);
  const decided = state.entries[index];
  if (!decided) return state;

  const others = [...state.entries.slice(index + 1), ...state.entries.slice(0, index)];
  const next = others.find(({ isListed, isNew, outcome }) => isListed && !isNew && !outcome);
  return {
    entries: withSending(state.entries, [id]),
    openId: next?.approval.id,
    isInUse: true,
    last: { approval: decided.approval, outcome: { state: "sending" } },
  };
}

function withOutcome(state: State, id: string, outcome: Outcome): State {
  const entries = state.entries.map((entry) => {
    if (entry.approval.id !== id) return entry;
    return { ...entry, outcome, approval: outcome.state === "done" ? outcome.approval : entry.approval };
  });
  const last = state.last?.approval.id === id ? { ...state.last, outcome } : state.last;
  return { ...state, entries, last };
}

function withoutReports(state: State): State {
  const entries = state.entries.map((entry) => (needsAttention(entry) ? { ...entry, outcome: undefined } : entry));
  return { ...state, entries, last: undefined };
}

export function reduce(state: State, change: Change): State {
  switch (change.type) {
    case "listed":
      return withListed(state, change.approvals);
    case "opened":
      return withOpen(state, change.id);
    case "stepped":
      return withStep(state, change.by);
    case "decided":
      return withDecision(state, change.id);
    case "batched":
      return { entries: withSending(state.entries, change.ids), isInUse: false };
    case "settled":
      return withOutcome(state, change.id, change.outcome);
    case "cleared":
      return withoutReports(state);
  }
}
