// The editor for a new policy: blank, from a `template` for a `resource`, or a `copy` of a policy. Both are IDs.

import { createFileRoute } from "@tanstack/react-router";
import { EVERY, useGet } from "../api/hooks";
import { BLANK, draftOf } from "../policies/draft";
import { Editor } from "../policies/editor";
import { templateOf } from "../policies/templates";
import { Loaded } from "../ui/loaded";

export const Route = createFileRoute("/policies/new")({ component: NewPolicy });

function NewPolicy() {
  const { template = "", resource, copy } = Route.useSearch();
  if (copy) return <Copy id={copy} />;
  if (resource) return <ForResource id={resource} template={template} />;
  return <Editor key={template} initial={draftOf({ ...BLANK, ...templateOf(template) })} />;
}

function Copy({ id }: { id: string }) {
  const original = useGet("/v1/policies/{id}", { path: { id } }, { every: EVERY.never });
  return (
    <Loaded query={original} what="the policy to copy" height={320}>
      {(policy) => <Editor initial={draftOf({ ...policy, name: `Copy of ${policy.name}` })} />}
    </Loaded>
  );
}

function ForResource({ id, template }: { id: string; template: string }) {
  const query = useGet("/v1/resources/{id}", { path: { id } }, { every: EVERY.never });
  return (
    <Loaded query={query} what="the resource" height={320}>
      {(resource) => <Editor key={template} initial={draftOf({ ...BLANK, ...templateOf(template, resource) })} />}
    </Loaded>
  );
}
