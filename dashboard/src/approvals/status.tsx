// An approval's status badge.

import { Status, type Tone } from "../ui/status";
import type { Approval } from "./request";

const TONES: Record<Approval["status"], Tone> = {
  pending: "waiting",
  approved: "good",
  consumed: "good",
  denied: "bad",
  canceled: "neutral",
  expired: "neutral",
  stale: "neutral",
};

export function ApprovalStatus({ of: { status } }: { of: Approval }) {
  return <Status status={status} tone={TONES[status]} />;
}
