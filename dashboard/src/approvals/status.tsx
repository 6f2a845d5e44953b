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
};

export function ApprovalStatus({ of: { status, stale } }: { of: Approval }) {
  if (stale && (status === "pending" || status === "approved")) return <Status status="stale" tone="neutral" />;
  return <Status status={status} tone={TONES[status]} />;
}
