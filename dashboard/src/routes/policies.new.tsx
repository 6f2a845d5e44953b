// The editor for a new policy: blank, from a `template` for a `target_service`, or a `copy` of the policy with that ID.

import { createFileRoute } from "@tanstack/react-router";
import { EVERY, useGet } from "../api/hooks";
import { BLANK, draftOf } from "../policies/draft";
import { Editor } from "../policies/editor";
import { templateOf } from "../policies/templates";
import { Loaded } from "../ui/loaded";

export const Route = createFileRoute("/policies/new")({ component: NewPolicy });

function NewPolicy() {
  const { template = "", target_service, copy } = Route.useSearch();
  const original = useGet(
    "/v1/policies/{id}",
    { path: { id: copy ?? "" } },
    { enabled: Boolean(copy), every: EVERY.never },
  );
  if (!copy) return <Editor key={template} initial={draftOf({ ...BLANK, ...templateOf(template, target_service) })} />;
  return (
    <Loaded query={original} what="the policy to copy" height={320}>
      {(it) => <Editor initial={draftOf({ ...it, name: `Copy of ${it.name}` })} />}
    </Loaded>
  );
}
