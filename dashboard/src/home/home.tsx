// The home page of a person who cannot read the audit log: their inbox, their calls, and what they can connect to.

import { Paper, Text } from "@mantine/core";
import { IconCircleCheck } from "@tabler/icons-react";
import { Link } from "@tanstack/react-router";
import { Inbox } from "../approvals/inbox";
import { Columns, Page } from "../ui/page";
import { OwnCalls } from "./calls";
import "./home.css";
import { OwnResources } from "./resources";

export function Home() {
  const empty = (
    <Paper className="panel all-clear">
      <IconCircleCheck size={18} aria-hidden />
      <Text>Nothing is waiting for your approval.</Text>
    </Paper>
  );
  return (
    <Page title="Overview" actions={<Link to="/me">Your grants and sessions</Link>}>
      <div className="home-inbox">
        <Inbox query={{ decidable: true }} empty={empty} />
      </div>
      <Columns aside={<OwnResources />}>
        <OwnCalls />
      </Columns>
    </Page>
  );
}
