// A token's ancestors and descendants.

import { Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import type { Schema } from "../api/client";
import { EVERY, get, PAGE_MAX, type Params } from "../api/hooks";
import { Nothing } from "../ui/empty";
import { totalOf } from "../ui/format";
import { Loaded } from "../ui/loaded";
import { Panel } from "../ui/page";
import { distinct, subtree, TokenTree } from "./tree";

type Token = Schema<"Token">;

function ancestors(token: Pick<Token, "parent_token_id">, tokens: Token[]): Token[] {
  const parent = tokens.find(({ token_id }) => token_id === token.parent_token_id);
  return parent ? [...ancestors(parent, tokens), parent] : [];
}

/** Loads a token's ancestors and descendants, but not its siblings. Large trees are loaded only in part. */
async function relativesOf(token: Token) {
  const { token_id, root_token_id } = token;
  const page = (query: Params<"/v1/tokens">["query"]) => get("/v1/tokens", { query: { ...query, limit: PAGE_MAX } });
  const [root, below] = await Promise.all([
    root_token_id ? get("/v1/tokens/{token_id}", { path: { token_id: root_token_id } }) : token,
    page({ root_id: root_token_id ?? token_id }),
  ]);
  const children = below.has_more ? (await page({ parent_id: token_id })).data : [];
  const all = distinct([root, ...below.data, ...children]);
  return {
    tokens: [...ancestors(token, all), ...subtree(token, all)],
    isPartial: below.has_more,
    total: below.total === null ? null : below.total + 1,
  };
}

/** Shows an active token's delegation tree. */
export function DelegationTree({ token }: { token: Token }) {
  const { token_id, root_token_id } = token;
  const root_id = root_token_id ?? token_id;
  const relatives = useQuery({
    queryKey: ["relatives of", token_id],
    queryFn: () => relativesOf(token),
    refetchInterval: EVERY.often,
  });
  const whole = root_token_id && (
    <Link to="/tokens/$id" params={{ id: root_id }}>
      Full tree
    </Link>
  );
  const remark = (total: number | null) => (
    <Text c="dimmed" mb="sm">
      This tree has {totalOf(total, "token")}, so some may not be shown. List{" "}
      <Link to="/tokens" search={{ parent_id: token_id }}>
        this token's children
      </Link>
      , or{" "}
      <Link to="/tokens" search={{ root_id }}>
        all descendants of the root
      </Link>
      .
    </Text>
  );
  return (
    <Panel title="Delegation tree" action={whole}>
      <Loaded query={relatives} what="the related tokens">
        {({ tokens, isPartial, total }) =>
          total === 1 && !isPartial ? (
            <Nothing>This token has no parent and no active descendants.</Nothing>
          ) : (
            <>
              {isPartial && remark(total)}
              <TokenTree tokens={tokens} current={token_id} />
            </>
          )
        }
      </Loaded>
    </Panel>
  );
}
