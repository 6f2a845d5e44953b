// The session: which person or key the browser uses, and the page on which a user signs in.

import { useQuery, useQueryClient } from "@tanstack/react-query";
import { createContext, type FormEvent, type ReactNode, use, useState } from "react";
import { ApiError, type Schema, send } from "./api";
import { Notice } from "./ui";

export type Identity = Schema<"Identity">;

const Session = createContext<Identity | null>(null);

/** Returns the person or the key of the session. */
export function useIdentity(): Identity {
  const identity = use(Session);
  if (!identity) throw new Error("only pages within a session need its caller");
  return identity;
}

/** Shows `children` within a session, and the sign-in page without one. */
export function SessionGate({ children }: { children: ReactNode }) {
  const session = useQuery({
    queryKey: ["session"],
    queryFn: () => send((api) => api.GET("/v1/session")),
    retry: (count, error) => !(error instanceof ApiError) && count < 3,
    refetchInterval: 60_000,
  });
  if (session.isPending) return <p className="center">Loading…</p>;
  if (session.error instanceof ApiError && session.error.problem.code === "organization_ambiguous") {
    return <SeveralOrganizations />;
  }
  if (session.error instanceof ApiError || !session.data) return <SignIn />;
  return <Session value={session.data}>{children}</Session>;
}

/** Ends the session. If that fails, the user must know that it still works. */
export async function signOut() {
  try {
    await send((api) => api.DELETE("/v1/session"));
    location.assign("/dashboard");
  } catch (reason) {
    alert(`You are still signed in. ${(reason as Error).message}`);
  }
}

function SeveralOrganizations() {
  return (
    <main className="sign-in">
      <h1>AuthRAI</h1>
      <p>This browser is signed in to several organisations. Sign out, and sign in to the one that you need.</p>
      <button type="button" className="primary" onClick={signOut}>
        Sign out
      </button>
    </main>
  );
}

function SignIn() {
  const queries = useQueryClient();
  const [error, setError] = useState<unknown>(null);
  const start = async (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    const key = String(new FormData(event.currentTarget).get("key")).trim();
    const headers = { Authorization: `Bearer ${key}` };
    try {
      await send((api) => api.POST("/v1/session", { headers }));
      await queries.resetQueries();
    } catch (reason) {
      setError(reason);
    }
  };
  return (
    <main className="sign-in">
      <h1>AuthRAI</h1>
      <p>
        <a href={`/sign-in?${new URLSearchParams({ return_to: location.pathname })}`}>
          Use single sign-on or a sign-in link
        </a>
      </p>
      <form onSubmit={start}>
        <label htmlFor="key">API key or operator key</label>
        {/* biome-ignore lint/a11y/noAutofocus: the key is the only field of this page. */}
        <input id="key" name="key" type="password" autoComplete="current-password" required autoFocus />
        <p className="hint">
          An API key shows its organisation, an operator key the cluster. <code>authrai dev</code> prints both at its
          first start. The key is kept in an encrypted cookie for at most 12 hours.
        </p>
        {error !== null && <Notice error={error} />}
        <button type="submit" className="primary">
          Sign in
        </button>
      </form>
    </main>
  );
}
