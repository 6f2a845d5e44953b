// Shows the overview, or redirects to the first page the caller can use.

import { createFileRoute, Navigate } from "@tanstack/react-router";
import { useCan } from "../api/session";
import { Overview } from "../overview/overview";
import { useSections } from "../shell/navigation";

export const Route = createFileRoute("/")({ component: Landing });

function Landing() {
  const can = useCan();
  const pages = useSections().flatMap(([, entries]) => entries);
  const first = pages.find(({ need }) => can(need));
  if (!first) return <p>This key has no read permissions. Sign in with a different key.</p>;
  return first.to === "/" ? <Overview /> : <Navigate to={first.to} replace />;
}
