// Renders the dashboard if there is a session, and the sign-in page otherwise.

import { Button, Divider, Paper, PasswordInput, Stack, Text, Title } from "@mantine/core";
import { useMutation, useQuery } from "@tanstack/react-query";
import { type FormEvent, type ReactNode, useState } from "react";
import { cache } from "../api/cache";
import { ApiError, hasStatus, pinTenant, send } from "../api/client";
import { get } from "../api/hooks";
import { Session } from "../api/session";
import { Failure } from "../ui/loaded";
import { signOut } from "./account";
import { Logo } from "./logo";

export function SessionGate({ children }: { children: ReactNode }) {
  const { data, error, refetch } = useQuery({
    queryKey: ["session"],
    queryFn: async () => {
      const identity = await get("/v1/session");
      pinTenant(identity);
      return identity;
    },
    refetchInterval: 60_000,
  });
  if (error instanceof ApiError && error.problem.code === "organization_ambiguous") {
    return (
      <AuthCard title="Multiple organizations">
        <Text>This browser is signed in to multiple organizations. Sign out, then sign in to the one you need.</Text>
        <Button onClick={signOut}>Sign out</Button>
      </AuthCard>
    );
  }
  if (hasStatus(error, 401) || hasStatus(error, 403)) return <SignIn wasSignedIn={data !== undefined} />;
  if (data) return <Session value={data}>{children}</Session>;
  if (!error) return null;
  return (
    <AuthCard title="AuthRAI is unavailable">
      <Failure error={error} retry={() => refetch()} />
    </AuthCard>
  );
}

function AuthCard({ title, children }: { title: string; children: ReactNode }) {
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

function SignIn({ wasSignedIn }: { wasSignedIn: boolean }) {
  const [key, setKey] = useState("");
  const headers = { Authorization: `Bearer ${key.trim().replace(/^Bearer\s+/i, "")}` };
  const start = useMutation({
    mutationFn: () => send((api) => api.POST("/v1/session", { headers })),
    onSuccess(identity) {
      pinTenant(identity);
      // The cache may hold data that only the previous session was allowed to see.
      return cache.resetQueries();
    },
  });
  const onSubmit = (event: FormEvent) => {
    event.preventDefault();
    start.mutate();
  };
  return (
    <AuthCard title="Sign in to AuthRAI">
      {wasSignedIn && <Text>Your session has ended, or a sign-in in another tab has replaced it.</Text>}
      <Button
        component="a"
        href={`/sign-in?${new URLSearchParams({ return_to: location.pathname + location.search })}`}
      >
        Continue with single sign-on
      </Button>
      <Divider label="or" />
      <Stack component="form" gap="md" onSubmit={onSubmit}>
        <PasswordInput
          label="API key or operator key"
          description="authrai dev prints both when it starts. The key is kept in an encrypted cookie for up to 12 hours."
          autoComplete="current-password"
          required
          value={key}
          onChange={({ target }) => {
            setKey(target.value);
            start.reset();
          }}
        />
        {start.error && <Failure error={start.error} />}
        <Button type="submit" variant="default" loading={start.isPending}>
          Sign in
        </Button>
      </Stack>
    </AuthCard>
  );
}
