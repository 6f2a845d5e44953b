// Delegation trees, with each token nested under its parent.

import { IconCornerDownRight, IconTicket } from "@tabler/icons-react";
import { Link } from "@tanstack/react-router";
import type { Schema } from "../api/client";
import { shortened } from "../ui/copy";
import { type Column, DataTable } from "../ui/list";
import { Name, Target } from "../ui/name";
import { Scopes, Status } from "../ui/status";
import { Time } from "../ui/time";
import { TokenMenu } from "./actions";

type Token = Schema<"Token">;
type Node = Token & { level: number };

/** Returns `token` and its descendants in `tokens`, parents first. */
export function subtree(token: Token, tokens: Token[], level = 0): Node[] {
  const children = tokens.filter(({ parent_token_id }) => parent_token_id === token.token_id);
  return [{ ...token, level }, ...children.flatMap((child) => subtree(child, tokens, level + 1))];
}

export const distinct = (tokens: Token[]) => [...new Map(tokens.map((token) => [token.token_id, token])).values()];

function Holder({ node, isCurrent }: { node: Node; isCurrent: boolean }) {
  const Icon = node.level ? IconCornerDownRight : IconTicket;
  return (
    <span className="holder" style={{ paddingLeft: node.level * 20 }}>
      <Icon size={15} stroke={1.7} role="img" aria-label={node.level ? `Delegated, level ${node.level}` : "Token"} />
      <Name id={node.agent_id} />
      {isCurrent && <Status status="this token" />}
    </span>
  );
}

/** Shows `tokens`, highlighting `current`. A token whose parent is absent is shown as a root. */
export function TokenTree({ tokens, current }: { tokens: Token[]; current?: string }) {
  const all = distinct(tokens);
  const ids = new Set(all.map(({ token_id }) => token_id));
  const roots = all.filter(({ parent_token_id }) => !ids.has(parent_token_id ?? ""));

  const columns: Column<Node>[] = [
    { title: "Holder", cell: (node) => <Holder node={node} isCurrent={node.token_id === current} /> },
    { title: "Scopes", cell: ({ scope }) => <Scopes scopes={scope} most={3} /> },
    { title: "Target service", cell: ({ target_service }) => <Target target={target_service} /> },
    {
      title: "Expires",
      end: true,
      cell: ({ token_id: id, expires_at }) => (
        <Link className="quiet row-link" to="/tokens/$id" params={{ id }} title={`Open ${shortened(id)}`}>
          <Time at={expires_at} form="left" />
        </Link>
      ),
    },
    { title: "", cell: ({ level: _, ...token }) => <TokenMenu token={token} /> },
  ];

  return (
    <DataTable
      label="Tokens and their delegations"
      items={roots.flatMap((root) => subtree(root, all))}
      columns={columns}
      keyOf={(token) => token.token_id}
    />
  );
}
