// The caller's account page: their grants and browser sessions.

import { Button, Text } from "@mantine/core";
import { IconBrowser, IconPlugConnected } from "@tabler/icons-react";
import { createFileRoute } from "@tanstack/react-router";
import type { Schema } from "../api/client";
import { useIdentity } from "../api/session";
import { UpstreamAccount } from "../grants/account";
import { revokeGrant, type Grant } from "../grants/actions";
import type { Person } from "../people/forms";
import { ROLE_DESCRIPTIONS } from "../people/roles";
import { signOut } from "../shell/account";
import { confirm, Guarantee } from "../ui/actions";
import { Nothing } from "../ui/empty";
import { Untrusted, visible } from "../ui/untrusted";
import { Pages } from "../ui/list";
import { Columns, Facts, Page, Panel, Row, Rows } from "../ui/page";
import { Scopes, Status } from "../ui/status";
import { Time } from "../ui/time";

export const Route = createFileRoute("/me")({ component: Me });

function Me() {
  const { person } = useIdentity();
  const none = (
    <Nothing>
      You have no grants. When you connect an application such as Claude to a resource, it appears here.
    </Nothing>
  );
  return (
    <Page
      title="Your account"
      description="Your grants and sessions. Anything you revoke here stops working immediately."
    >
      <Columns aside={person && <You person={person} />}>
        <Panel title="Your grants">
          <Pages path="/v1/me/grants" what="grants" empty={none}>
            {(grants) => (
              <Rows>
                {grants.map((grant) => (
                  <GrantRow key={grant.id} grant={grant} />
                ))}
              </Rows>
            )}
          </Pages>
        </Panel>
        <Panel title="Your sessions">
          <Pages path="/v1/me/sessions" what="sessions" empty={<Nothing>No sessions.</Nothing>}>
            {(sessions) => (
              <Rows>
                {sessions.map((session) => (
                  <Session key={session.id} session={session} />
                ))}
              </Rows>
            )}
          </Pages>
        </Panel>
      </Columns>
    </Page>
  );
}

function GrantRow({ grant }: { grant: Grant }) {
  const end = (
    <Button
      size="xs"
      variant="default"
      aria-label={`Revoke ${visible(grant.client_name)}`}
      onClick={() => revokeGrant(grant, "/v1/me/grants/{id}")}
    >
      Revoke…
    </Button>
  );
  return (
    <Row before={<IconPlugConnected size={16} aria-hidden />} after={end}>
      <b>
        <Untrusted text={grant.client_name} most={80} />
      </b>{" "}
      can use{" "}
      <b>
        <Untrusted text={grant.resource_name ?? "a deleted resource"} most={80} />
      </b>{" "}
      on your behalf, with <Scopes scopes={grant.scope} />
      {grant.on_approval.length > 0 && (
        <>
          , and after approval <Scopes scopes={grant.on_approval} />
        </>
      )}{" "}
      {grant.environment === "test" && <Status status="test" tone="waiting" />}
      {grant.upstream_account && (
        <Text mt={2}>
          It uses your <UpstreamAccount account={grant.upstream_account} />. To disconnect it, revoke this grant.
        </Text>
      )}
      <Text c="dimmed" mt={2}>
        Connected <Time at={grant.created_at} />, last used <Time at={grant.last_used_at} />, expires{" "}
        <Time at={grant.expires_at} />
      </Text>
    </Row>
  );
}

const revokeSession = ({ id }: Schema<"Session">) =>
  confirm({
    title: "Sign out that browser?",
    body: "Anyone using it will have to sign in again. Your grants are not affected.",
    label: "Sign out",
    action: (api) => api.DELETE("/v1/me/sessions/{id}", { params: { path: { id } } }),
    report: () => <Guarantee>The browser is signed out.</Guarantee>,
  });

function Session({ session }: { session: Schema<"Session"> }) {
  const end = (
    <Button size="xs" variant="default" onClick={session.current ? signOut : () => revokeSession(session)}>
      {session.current ? "Sign out" : "Sign out…"}
    </Button>
  );
  return (
    <Row before={<IconBrowser size={16} aria-hidden />} after={end}>
      <b>{session.current ? "This browser" : "Another browser"}</b>
      <Text c="dimmed" mt={2}>
        Signed in <Time at={session.created_at} />, expires <Time at={session.expires_at} />
      </Text>
    </Row>
  );
}

function You({ person }: { person: Person }) {
  return (
    <>
      <Panel title="You">
        <Facts
          facts={{
            Name: person.name && <Untrusted text={person.name} />,
            Email: person.email && <Untrusted text={person.email} />,
            Groups: person.groups_unknown_reason
              ? `Unknown, because ${person.groups_unknown_reason}`
              : person.groups.length > 0 && <Scopes scopes={person.groups} />,
            "Signed in with": person.identity_provider_id ? "Single sign-on" : "A link",
          }}
        />
      </Panel>
      <Panel title="Your roles">
        <Rows>
          {person.roles.map((role) => (
            <Row key={role} before={<Status status={role} />}>
              {ROLE_DESCRIPTIONS[role]}
            </Row>
          ))}
        </Rows>
      </Panel>
    </>
  );
}
