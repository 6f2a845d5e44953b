// Operator actions on the cluster and its members.

import { Stack, Text } from "@mantine/core";
import type { Schema } from "../api/client";
import { confirm } from "../ui/actions";
import { exact } from "../ui/time";

export type Cluster = Schema<"Cluster">;

export const makeLeader = (node_id: number) =>
  confirm({
    title: `Make node ${node_id} the leader?`,
    body: "Writes pause briefly during the handover. Do this before stopping the leader's machine.",
    label: "Make leader",
    isNonDestructive: true,
    action: (api) => api.POST("/v1/cluster/leader", { body: { node_id } }),
    report: () => `Node ${node_id} is now the leader.`,
  });

export const removeNode = (id: number) =>
  confirm({
    title: `Remove node ${id}?`,
    body: "The node leaves the cluster permanently. Its ID and data directory can never be reused.",
    label: "Remove node",
    action: (api) => api.DELETE("/v1/cluster/nodes/{id}", { params: { path: { id } } }),
    report: () => `Node ${id} was removed. You can stop it now.`,
  });

export const raiseVersion = (version: number) =>
  confirm({
    title: `Activate version ${version}?`,
    body: "The new release's rules and limits take effect. Nodes running the previous release will no longer start, so you cannot roll back.",
    label: "Activate version",
    action: (api) => api.POST("/v1/cluster/version"),
    report: (active) =>
      active.raised
        ? `The cluster is now on version ${active.version}.`
        : `Nothing to activate: no node supports a version above ${active.version}.`,
  });

export const confirmClock = (id: number) =>
  confirm({
    title: `Is node ${id}'s clock correct?`,
    body: (
      <Stack gap="xs">
        <Text>After a clock jump, a single-voter cluster rejects writes until you confirm the clock.</Text>
        <Text>
          Check the time on the node's machine first. Cluster time never moves backward, so a clock that is ahead
          expires tokens early.
        </Text>
      </Stack>
    ),
    label: "Confirm clock",
    action: (api) => api.POST("/v1/cluster/clock"),
    report: ({ now }) => `Clock confirmed. It read ${exact(now)}.`,
  });
