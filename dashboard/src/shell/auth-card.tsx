// The card that replaces the dashboard while there is no usable session.

import { Paper, Stack, Title } from "@mantine/core";
import type { ReactNode } from "react";
import { Logo } from "./logo";

export function AuthCard({ title, children }: { title: string; children: ReactNode }) {
  return (
    <main className="auth-card">
      <Paper className="panel" p="xl">
        <Stack gap="md">
          <Logo size={40} />
          <Title order={1}>{title}</Title>
          {children}
        </Stack>
      </Paper>
    </main>
  );
}
