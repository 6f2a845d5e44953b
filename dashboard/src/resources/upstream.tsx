// The service behind a resource, at which each person uses their own account.

import { Code } from "@mantine/core";
import { Facts, Panel } from "../ui/page";
import { Scopes, Status } from "../ui/status";
import { Untrusted } from "../ui/untrusted";
import type { Resource } from "./form";

const shown = (text?: string | null) => text && <Untrusted text={text} />;

export function Upstream({ resource }: { resource: Resource }) {
  const { upstream } = resource;
  if (!upstream) return null;

  const isOAuth = upstream.type === "oauth";
  const scopes = upstream.scopes ?? [];
  const how = isOAuth ? "signs in at the upstream" : "enters their own API key";
  return (
    <Panel
      title="Personal accounts (preview)"
      description={`Each person ${how} when they connect a host. Changing these settings revokes all of the resource's grants.`}
    >
      <Facts
        facts={{
          Upstream: shown(upstream.url),
          Issuer: shown(upstream.issuer),
          "Sign-in page": shown(upstream.authorization_endpoint),
          "Token endpoint": shown(upstream.token_endpoint),
          "Upstream scopes": scopes.length > 0 && <Scopes scopes={scopes} />,
          Client: isOAuth && shown(upstream.client_id ?? "Registered for each grant"),
          "Redirect URI": isOAuth && shown(resource.upstream_redirect_uri),
          "Gateway secret": resource.has_gateway_secret ? (
            <Status status="set" tone="good" />
          ) : (
            <>
              <Status status="missing" tone="waiting" /> Run{" "}
              <Code>authrai resource create-gateway-secret {resource.id}</Code>, and give the secret to the gateway.
            </>
          ),
        }}
      />
    </Panel>
  );
}
