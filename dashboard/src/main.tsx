// The pages of the dashboard and the way to them.

import { QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { setNonce } from "get-nonce";
import { type ReactNode, StrictMode, useState } from "react";
import { createRoot } from "react-dom/client";
import { Link, Route, Router, Switch, useRoute } from "wouter";
import { chooseEnvironment } from "./api";
import { Agents } from "./pages/agents";
import { ApiKeys } from "./pages/api-keys";
import { Approvals } from "./pages/approvals";
import { Audit } from "./pages/audit";
import { Billing } from "./pages/billing";
import { Cluster } from "./pages/cluster";
import { Domains } from "./pages/domains";
import { Organizations } from "./pages/organizations";
import { Overview } from "./pages/overview";
import { Policies } from "./pages/policies";
import { Tokens } from "./pages/tokens";
import { Webhooks } from "./pages/webhooks";
import { SessionGate, signOut, useIdentity } from "./session";
import { Untrusted } from "./untrusted";
import "./style.css";

type Entry = [path: string, title: string, page: () => ReactNode];

const FOR_API_KEYS: Entry[] = [
  ["/", "Overview", Overview],
  ["/agents", "Agents", Agents],
  ["/tokens", "Tokens", Tokens],
  ["/policies", "Policies", Policies],
  ["/approvals", "Approvals", Approvals],
  ["/audit", "Audit log", Audit],
  ["/api-keys", "API keys", ApiKeys],
  ["/webhooks", "Webhooks", Webhooks],
  ["/domains", "Domains", Domains],
  ["/billing", "Billing", Billing],
];

const FOR_OPERATORS: Entry[] = [
  ["/", "Cluster", Cluster],
  ["/organizations", "Organisations", Organizations],
  ["/audit", "Audit log", Audit],
];

function Layout() {
  const identity = useIdentity();
  const entries = identity.kind === "operator_key" ? FOR_OPERATORS : FOR_API_KEYS;
  const other = identity.environment === "test" ? "live" : "test";
  const scope = identity.organization_name ?? "Cluster";
  return (
    <div className="layout">
      <a className="skip" href="#main">
        Skip to content
      </a>
      <aside>
        <p className="brand">AuthRAI</p>
        <p className="scope">
          <Untrusted text={scope} />{" "}
          {identity.environment && <span className={`status ${identity.environment}`}>{identity.environment}</span>}
        </p>
        <nav aria-label="Pages">
          {entries.map(([path, title]) => (
            <NavLink key={path} path={path} title={title} />
          ))}
          <a href="/docs">API documentation</a>
        </nav>
        <div className="account">
          <span title={identity.key_id ?? identity.person?.id}>
            <Untrusted text={identity.name} />
          </span>
          {identity.person && (
            <button type="button" className="quiet" onClick={() => chooseEnvironment(other)}>
              Switch to {other}
            </button>
          )}
          <Theme />
          <button type="button" className="quiet" onClick={signOut}>
            Sign out
          </button>
        </div>
      </aside>
      <main id="main" tabIndex={-1}>
        <Switch>
          {entries.map(([path, , page]) => (
            <Route key={path} path={path} component={page} />
          ))}
          <Route>
            <h1>No such page</h1>
            <p>
              <Link href="/">Go to the first page</Link>
            </p>
          </Route>
        </Switch>
      </main>
    </div>
  );
}

function NavLink({ path, title }: { path: string; title: string }) {
  const [isCurrent] = useRoute(path);
  return (
    <Link href={path} aria-current={isCurrent ? "page" : undefined}>
      {title}
    </Link>
  );
}

/** Changes between the light and the dark theme. The system's theme applies until then. */
function Theme() {
  const [isDark, setDark] = useState(() => matchMedia("(prefers-color-scheme: dark)").matches);
  const toggle = () => {
    document.documentElement.style.colorScheme = isDark ? "light" : "dark";
    setDark(!isDark);
  };
  return (
    <button type="button" className="quiet" onClick={toggle}>
      {isDark ? "Light theme" : "Dark theme"}
    </button>
  );
}

// Dialogs add a style element, which the content security policy permits only with this nonce.
setNonce(document.querySelector<HTMLMetaElement>("meta[name=csp-nonce]")?.content ?? "");

const queries = new QueryClient({ defaultOptions: { queries: { retry: false } } });
const root = document.getElementById("root");
if (root) {
  createRoot(root).render(
    <StrictMode>
      <QueryClientProvider client={queries}>
        <SessionGate>
          <Router base="/dashboard">
            <Layout />
          </Router>
        </SessionGate>
      </QueryClientProvider>
    </StrictMode>,
  );
}
