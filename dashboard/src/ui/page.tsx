// Page layout: header, tabs and panels.

import { Group, Paper, Stack, Tabs, Text, Title } from "@mantine/core";
import { useDocumentTitle } from "@mantine/hooks";
import { Link, type LinkProps } from "@tanstack/react-router";
import { type ComponentProps, type ReactNode, useId } from "react";
import { useIdentity } from "../api/session";
import { Id } from "./copy";
import { Untrusted, visible } from "./untrusted";
import { type Search, useParam } from "./params";

type PageProps = {
  title: string;
  /** The list page that a detail page belongs to. */
  parent?: { title: string; to: LinkProps["to"]; params?: { id: string }; search?: Search };
  id?: string;
  badges?: ReactNode;
  description?: ReactNode;
  actions?: ReactNode;
  children: ReactNode;
};

export function Page({ title, parent, id, badges, description, actions, children }: PageProps) {
  useDocumentTitle(`${useIdentity().environment === "test" ? "[Test] " : ""}${visible(title)} · AuthRAI`);
  return (
    <Stack gap="md">
      <header className="page-head">
        <div>
          {parent && (
            <nav aria-label="Breadcrumb" className="breadcrumb">
              <Link to={parent.to} params={parent.params} search={parent.search as LinkProps["search"]}>
                <Untrusted text={parent.title} />
              </Link>{" "}
              /
            </nav>
          )}
          <Group gap="xs">
            <Title order={1}>
              <Untrusted text={title} />
            </Title>
            {badges}
            {id && <Id id={id} />}
          </Group>
          {description && (
            <Text c="dimmed" mt={4} maw={720} component="div">
              {description}
            </Text>
          )}
        </div>
        {actions && <Group gap="xs">{actions}</Group>}
      </header>
      {children}
    </Stack>
  );
}

type Tab = { value: string; label: ReactNode; content: ReactNode };

/** Tabs whose selection is stored in the URL. `false` tabs are omitted. */
export function PageTabs({ tabs }: { tabs: (Tab | false)[] }) {
  const all = tabs.filter((tab) => tab !== false);
  const [chosen, choose] = useParam("tab", { replacesOthers: true });
  const open = all.find((tab) => tab.value === chosen) ?? all[0];
  return (
    <Tabs value={open?.value} onChange={(value) => choose(value === all[0]?.value ? null : value)} keepMounted={false}>
      <Tabs.List mb="md">
        {all.map(({ value, label }) => (
          <Tabs.Tab key={value} value={value}>
            {label}
          </Tabs.Tab>
        ))}
      </Tabs.List>
      {all.map(({ value, content }) => (
        <Tabs.Panel key={value} value={value}>
          <Stack gap="md">{content}</Stack>
        </Tabs.Panel>
      ))}
    </Tabs>
  );
}

/** Lays out a wide and a narrow column, stacked on small screens. */
export function Columns({ aside, children }: { aside: ReactNode; children: ReactNode }) {
  return (
    <div className="columns">
      <Stack gap="md">{children}</Stack>
      <Stack gap="md">{aside}</Stack>
    </div>
  );
}

type PanelProps = {
  title: string;
  badge?: ReactNode;
  description?: ReactNode;
  /** A link, small button or note at the end of the title row. */
  action?: ReactNode;
  tone?: "waiting" | "bad";
  children: ReactNode;
};

/** A card whose title is also its accessible name. */
export function Panel({ title, badge, description, action, tone, children }: PanelProps) {
  const id = useId();
  return (
    <Paper component="section" aria-labelledby={id} className="panel" data-title={title} data-tone={tone}>
      <Group className="panel-head" mb={description ? 2 : "sm"}>
        <Group>
          <Title order={2} id={id}>
            {title}
          </Title>
          {badge}
        </Group>
        {action}
      </Group>
      {description && (
        <Text c="dimmed" mb="sm" component="div">
          {description}
        </Text>
      )}
      {children}
    </Paper>
  );
}

/** Lists labeled values, omitting any that are `null`, `undefined`, `false` or empty. */
export function Facts({ facts }: { facts: Record<string, ReactNode> }) {
  const given = Object.entries(facts).filter(([, value]) => value || value === 0);
  return (
    <dl className="facts">
      {given.map(([label, value]) => (
        <div key={label}>
          <dt>
            <Untrusted text={label} />
          </dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** A list inside a panel, with dividers between rows. */
export const Rows = ({ className = "", ...props }: ComponentProps<"ul">) => (
  <ul className={`rows ${className}`} {...props} />
);

type RowProps = { before?: ReactNode; after?: ReactNode; isCurrent?: boolean; children: ReactNode };

/** A row with a leading badge or icon and a trailing time or link. The current row is highlighted. */
export function Row({ before, after, isCurrent, children }: RowProps) {
  return (
    <li aria-current={isCurrent || undefined}>
      {before && <div className="before">{before}</div>}
      <div className="text">{children}</div>
      {after && <div className="after">{after}</div>}
    </li>
  );
}
