// The outside account that a grant holds.

import type { Schema } from "../api/client";
import { Untrusted } from "../ui/untrusted";

/** Follows "your", "their" or "the". */
export const UpstreamAccount = ({ account }: { account: NonNullable<Schema<"Grant">["upstream_account"]> }) => (
  <>
    {account.type === "api_key" ? "API key for" : "account at"}{" "}
    <b>
      <Untrusted text={account.host} />
    </b>
  </>
);
