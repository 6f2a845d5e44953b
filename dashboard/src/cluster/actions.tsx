// What an operator can do to the cluster and its members.

import { Stack, Text } from "@mantine/core";
import type { Schema } from "../api/client";
import { confirm } from "../ui/actions";
import { exact } from "../ui/time";

export type Cluster = Schema<"Cluster">;

export const makeLeader = (node_id: number) =>
  confirm({
    title: `Make node ${node_id} the leader?`,
    body: "Writes wait for a moment while the leader hands over. Do this before you stop the leader's machine.",
    label: "Make leader",
    isHarmless: true,
    action: (api) => api.POST("/v1/cluster/leader", { body: { node_id } }),
    report: () => `Node ${node_id} is the leader.`,
  });

export const removeNode = (id: number) =>
  confirm({
    title: `Remove node ${id}?`,
    body: "The node leaves the cluster for good. Its id and its data directory can never be used again.",
    label: "Remove node",
    action: (api) => api.DELETE("/v1/cluster/nodes/{id}", { params: { path: { id } } }),
    report: () => `Node ${id} is removed. You can stop it.`,
  });

export const raiseVersion = (version: number) =>
  confirm({
    title: `Activate version ${version}?`,
    body: "The rules and limits of the new release apply from then on. Nodes with the previous release no longer start, so you cannot go back.",
    label: "Activate version",
    action: (api) => api.POST("/v1/cluster/version"),
    report: (active) => `The cluster has version ${active.version}.`,
  });

export const confirmClock = (id: number) =>
  confirm({
    title: `Is the clock of node ${id} correct?`,
    body: (
      <Stack gap="xs">
        <Text>After its clock has jumped, a cluster with one voter takes no writes until you confirm the clock.</Text>
        <Text>
          Check the time on its machine first. The cluster's time never goes back, so a clock that is ahead ends tokens
          early.
        </Text>
      </Stack>
    ),
    label: "Confirm clock",
    action: (api) => api.POST("/v1/cluster/clock"),
    report: ({ now }) => `The clock is confirmed. It showed ${exact(now)}.`,
  });
