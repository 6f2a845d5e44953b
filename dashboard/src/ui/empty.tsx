// Empty states: what an object is for, and how to create the first one.

import { Paper, Stack, Text, ThemeIcon, Title } from "@mantine/core";
import type { Icon } from "@tabler/icons-react";
import type { ReactNode } from "react";
import { bearerFor } from "../api/client";
import { word } from "./format";
import { Snippet } from "./copy";
import { GuideLink } from "./guide";
import type { Guide } from "./guides";

/** Maximum length of a JSON body printed on one line. */
const LINE_MAX = 64;

/** Returns a curl command that posts `body` to this node. */
export function curl(path: string, body: object): string {
  const headers = `${bearerFor(path)} -H "Content-Type: application/json"`;
  const given = Object.entries(body).filter(([, value]) => value !== undefined);
  const members = given.map(([key, value]) => `"${key}": ${JSON.stringify(value)}`);
  const json = `{${members.join(members.join().length > LINE_MAX ? ",\n       " : ", ")}}`;
  return [`curl ${location.origin}${path}`, headers, `-d ${word(json)}`].join(" \\\n  ");
}

type Props = { icon: Icon; title: string; children: ReactNode; action?: ReactNode; snippet?: string; guide?: Guide };

export function Empty({ icon: Icon, title, children, action, snippet, guide }: Props) {
  return (
    <Paper className="panel">
      <Stack align="center" gap="sm" py="xl" maw={680} mx="auto">
        <ThemeIcon variant="light" size={44} radius="lg">
          <Icon size={24} stroke={1.6} aria-hidden />
        </ThemeIcon>
        <Title order={2} fz="lg">
          {title}
        </Title>
        <Text c="dimmed" ta="center" maw={480} component="div">
          {children}
        </Text>
        {action}
        {snippet && <Snippet code={snippet} label="the first step" />}
        {guide && <GuideLink guide={guide} />}
      </Stack>
    </Paper>
  );
}

/** An empty state for use inside a panel or below filters. */
export const Nothing = ({ children }: { children: ReactNode }) => <p className="nothing">{children}</p>;
