// Shows the overview or a member's home, or redirects a key to the first page that it can use.

import { createFileRoute, lazyRouteComponent, Navigate } from "@tanstack/react-router";
import { useCan } from "../api/session";
import { Overview } from "../overview/overview";
import { usePages } from "../shell/pages";

export const Route = createFileRoute("/")({ component: Landing });

/** Loaded on demand, since the inbox would count against the overview's size budget. */
const Home = lazyRouteComponent(() => import("../home/home"), "Home");

function Landing() {
  const can = useCan();
  const [first] = usePages();
  if (!first) return <p>This key has no read permissions. Sign in with a different key.</p>;
  if (first.to !== "/") return <Navigate to={first.to} replace />;
  return can("audit:read") ? <Overview /> : <Home />;
}
