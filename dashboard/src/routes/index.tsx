// Shows the overview, or redirects to the first page the caller can use.

import { createFileRoute, Navigate } from "@tanstack/react-router";
import { Overview } from "../overview/overview";
import { usePages } from "../shell/pages";

export const Route = createFileRoute("/")({ component: Landing });

function Landing() {
  const [first] = usePages();
  if (!first) return <p>This key has no read permissions. Sign in with a different key.</p>;
  return first.to === "/" ? <Overview /> : <Navigate to={first.to} replace />;
}
