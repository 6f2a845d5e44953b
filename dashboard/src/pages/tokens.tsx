// Tokens: issue, verify, find and revoke them.

import { useState } from "react";
import type { Schema } from "../api";
import { ActionForm, number, words } from "../form";
import { PagedTable } from "../list";
import { ActionButton, Opener, Page, Secret, Time } from "../ui";

type Token = Schema<"Token">;

export function Tokens() {
  const [agent, setAgent] = useState("");
  const [issued, setIssued] = useState<string | null>(null);
  const [pending, setPending] = useState(false);
  const filters = { agent_id: /^agent_[0-9a-z]{26}$/.test(agent) ? agent : undefined };
  const actions = (
    <>
      <Verify />
      <Opener label="Issue token" title="Issue a token" primary>
        {(close) => (
          <ActionForm
            fields={[
              { name: "agent", label: "Agent id", required: true, hint: "agent_… from the page Agents" },
              { name: "scope", label: "Scopes", required: true, hint: "Separated by spaces, such as db.read files.*" },
              {
                name: "target",
                label: "Target service",
                hint: "The only service that accepts the token; any if empty",
              },
              { name: "ttl", label: "Time to live in seconds", kind: "number", initial: "300" },
              { name: "intent", label: "Intent", kind: "lines" },
            ]}
            submit="Issue"
            action={({ agent = "", scope, target, ttl, intent }) =>
              (api) =>
                api.POST("/v1/tokens", {
                  body: { agent_id: agent, scope: words(scope), target_service: target, ttl: number(ttl), intent },
                })
              }
            done={(answer) => {
              setIssued("token" in answer ? String(answer.token) : null);
              setPending(!("token" in answer));
              close();
            }}
          />
        )}
      </Opener>
    </>
  );
  return (
    <Page title="Tokens" actions={actions}>
      {issued && <Secret label="The token." value={issued} />}
      {pending && (
        <p role="status" className="notice">
          A policy requires an approval. The request waits on the page Approvals.
        </p>
      )}
      <search className="filters">
        <label>
          Agent id <input type="search" value={agent} onChange={(event) => setAgent(event.target.value.trim())} />
        </label>
      </search>
      <PagedTable<Token>
        caption="Tokens"
        queryKey={["tokens", filters]}
        page={(page) => (api) => api.GET("/v1/tokens", { params: { query: { ...filters, ...page } } })}
        id={(token) => token.token_id}
        empty="No valid token."
        columns={[
          ["Scopes", (token) => token.scope.map((scope) => <code key={scope}>{scope} </code>)],
          ["Target", (token) => token.target_service],
          ["Agent", (token) => <code>{token.agent_id}</code>],
          ["Expires", (token) => <Time at={token.expires_at} />],
          ["Id", (token) => <code>{token.token_id}</code>],
          [
            "Actions",
            (token) => (
              <ActionButton
                label="Revoke"
                about={token.token_id}
                danger
                confirm="No node accepts the token once this has succeeded."
                action={(api) => api.POST("/v1/tokens/revoke", { body: { token_id: token.token_id } })}
              />
            ),
          ],
        ]}
      />
    </Page>
  );
}

function Verify() {
  return (
    <Opener label="Verify token" title="Verify a token">
      {() => (
        <ActionForm
          fields={[
            { name: "token", label: "Token", kind: "lines", required: true },
            { name: "scope", label: "Required scopes", hint: "Separated by spaces" },
            { name: "target", label: "Your service", hint: "The target service that the token must be for" },
          ]}
          submit="Verify"
          action={({ token = "", scope, target }) =>
            (api) =>
              api.POST("/v1/tokens/verify", {
                body: { token, required_scope: scope ? words(scope) : undefined, target_service: target },
              })
            }
          result={(answer) => <p>{answer.valid ? "The token is valid." : `Not valid: ${answer.reason}`}</p>}
        />
      )}
    </Opener>
  );
}
