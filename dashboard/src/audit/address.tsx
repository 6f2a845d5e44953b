// The client address that an event records if the `record_client_address` setting is on.

import type { AuditEvent } from "./sentence";

export const Address = ({ event: { actor } }: { event: AuditEvent }) =>
  actor.address && <span className="dimmed"> from {actor.address}</span>;
