// The page of an event, by its `seq` or its id.

import { IconArchive, IconSearchOff } from "@tabler/icons-react";
import { createFileRoute } from "@tanstack/react-router";
import { hasStatus } from "../api/client";
import { EventPage } from "../audit/event";
import { useEvent, useLog } from "../audit/log";
import { Empty } from "../ui/empty";
import { Foreign } from "../ui/foreign";
import { Loaded } from "../ui/loaded";
import { Page } from "../ui/page";

export const Route = createFileRoute("/audit/$id")({ component: LoadedEvent });

function LoadedEvent() {
  const log = useLog();
  const found = useEvent(Route.useParams().id, log);
  const parent = { title: "Audit log", to: "/audit", search: log } as const;
  if (hasStatus(found.error, 410)) {
    return (
      <Page title="A pruned event" parent={parent}>
        <Empty icon={IconArchive} title="The retention has removed this event from the nodes">
          <Foreign text={found.error?.message ?? ""} most={1_000} /> A receipt that you have saved stays valid.
        </Empty>
      </Page>
    );
  }
  if (found.data?.event) return <EventPage event={found.data.event} log={log} />;
  return (
    <Page title="Event" parent={parent}>
      <Loaded query={found} what="the event" height={320}>
        {() => (
          <Empty icon={IconSearchOff} title="This log has no such event">
            It can belong to the other environment, or have been pruned.
          </Empty>
        )}
      </Loaded>
    </Page>
  );
}
