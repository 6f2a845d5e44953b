// The bar that approves or denies the request above it.

import { ActionIcon, Button, Text, TextInput } from "@mantine/core";
import { IconArrowDown, IconMessage } from "@tabler/icons-react";
import { type FormEvent, type MouseEvent, type ReactNode, useState } from "react";
import { flushSync } from "react-dom";
import { useIdentity } from "../api/session";
import { Message } from "../ui/untrusted";
import type { Decision, Report } from "./decisions";
import { isTyping, useShortcuts } from "./keys";
import type { Approval } from "./request";
import { type ReadProgress, useDeliberateClick } from "./read-progress";

/** Shows a shortcut inside its button, which announces it through `aria-keyshortcuts`. */
export const Key = ({ children }: { children: ReactNode }) => (
  <kbd className="key" aria-hidden>
    {children}
  </kbd>
);

/** Returns whether the caller may deny a request: with the permission, or because it names them. */
export function useCanDeny({ request, requirements }: Approval) {
  const { person, permissions } = useIdentity();
  if (permissions.includes("approvals:write")) return true;
  if (!person) return false;

  const groups = requirements.flatMap(({ approvers }) => approvers.groups ?? []);
  return request.subject === person.id || groups.some((group) => person.groups.includes(group));
}

/** Says what will still stand in the way after the caller approves, if anything. */
export function caveatOf({ obstacle, requirements, waiting_for }: Approval): string | null {
  const missing = requirements.reduce((sum, requirement) => sum + requirement.missing, 0);
  return obstacle ?? (missing > 1 ? `It is waiting for ${waiting_for}.` : null);
}

const NOTES = {
  deny: {
    label: "Reason (optional)",
    description:
      "The agent sees it and the audit log keeps it, so leave out personal data. A denial lasts for an hour.",
    submit: "Deny request",
  },
  approve: {
    label: "Comment",
    description: "The audit log keeps it, so leave out personal data.",
    submit: "Approve with comment",
  },
};

type NoteProps = { verb: Decision["verb"]; onSubmit: (note: string) => void; onCancel: () => void };

function NoteForm({ verb, onSubmit, onCancel }: NoteProps) {
  const { label, description, submit } = NOTES[verb];
  const [note, setNote] = useState("");
  const click = useDeliberateClick(() => onSubmit(note.trim()));

  function onFormSubmit(event: FormEvent) {
    event.preventDefault();
    onSubmit(note.trim());
  }

  return (
    <form className="note-form" onSubmit={onFormSubmit}>
      <TextInput
        autoFocus
        label={label}
        description={description}
        autoComplete="off"
        // On a phone, Escape would otherwise close the whole request.
        data-mantine-stop-propagation
        value={note}
        onChange={(event) => setNote(event.currentTarget.value)}
        onKeyDown={(event) => {
          if (event.key === "Escape") onCancel();
          if (event.key === "Enter" && event.repeat) event.preventDefault();
        }}
      />
      <div className="buttons">
        <Button variant="default" onClick={onCancel} aria-keyshortcuts="Escape" rightSection={<Key>Esc</Key>}>
          Cancel
        </Button>
        <Button
          color={verb === "deny" ? "red.9" : undefined}
          aria-keyshortcuts="Enter"
          rightSection={<Key>Enter</Key>}
          {...click}
        >
          {submit}
        </Button>
      </div>
    </form>
  );
}

type Props = {
  of: Approval;
  progress: ReadProgress;
  /** Whether the request can still be decided. */
  isOpen: boolean;
  /** What has happened to the request, if it is more than waiting. */
  report?: Report;
  onDecide: (decision: Decision) => void;
};

export function Review({ of, progress, isOpen, report, onDecide }: Props) {
  const canDeny = useCanDeny(of) && isOpen;
  const canApprove = of.cannot_approve === null && isOpen;
  const [noting, setNoting] = useState<Decision["verb"]>();
  const [ignored, setIgnored] = useState<string>();

  function approve(note: string, isByKey: boolean) {
    if (canApprove && !progress.reveal({ isByKey })) flushSync(() => onDecide({ verb: "approve", note }));
  }

  /** Returns whether a keystroke was meant for this request. Says why if it was not. */
  function accepts(event: KeyboardEvent): boolean {
    if (event.repeat || noting) return false;

    if (progress.predates(event)) {
      setIgnored("You pressed that key before this request appeared, so it was ignored.");
      return false;
    }
    if (isTyping(event)) {
      setIgnored("You seem to be typing, so that key was ignored.");
      return false;
    }
    setIgnored(undefined);
    return true;
  }

  useShortcuts(progress.scroller, {
    a: (event) => accepts(event) && approve("", true),
    c: (event) => accepts(event) && canApprove && setNoting("approve"),
    d: (event) => accepts(event) && canDeny && setNoting("deny"),
  });
  const approveClick = useDeliberateClick((event: MouseEvent) => progress.predates(event) || approve("", false));

  function closeNote() {
    setNoting(undefined);
    progress.scroller.current?.focus({ preventScroll: true });
  }

  function submitNote(note: string) {
    if (noting === "approve") approve(note, false);
    else flushSync(() => onDecide({ verb: "deny", note }));
  }

  const caveat = isOpen && (of.cannot_approve ?? caveatOf(of));
  return (
    <div className="review" data-more={(isOpen && progress.hasMore) || undefined}>
      <div role="status" className="remarks">
        {report && (
          <Text data-tone={report.tone}>
            <Message text={report.sentence} />
          </Text>
        )}
        {caveat && (
          <Text data-tone={of.cannot_approve ? "neutral" : "waiting"}>
            <Message text={caveat} />
          </Text>
        )}
        {isOpen && ignored && <Text data-tone="neutral">{ignored}</Text>}
        {canApprove && progress.hasMore && <Text data-tone="waiting">This request continues below.</Text>}
      </div>
      {isOpen && noting && <NoteForm verb={noting} onSubmit={submitNote} onCancel={closeNote} />}
      {(canDeny || canApprove) && !noting && (
        <div className="buttons">
          {canApprove && (
            <ActionIcon
              variant="subtle"
              color="gray"
              size={36}
              aria-label="Add a comment"
              title="Add a comment (C)"
              aria-keyshortcuts="c"
              onClick={() => setNoting("approve")}
            >
              <IconMessage size={18} aria-hidden />
            </ActionIcon>
          )}
          <Button variant="default" aria-keyshortcuts="d" rightSection={<Key>D</Key>} onClick={() => setNoting("deny")}>
            Deny…
          </Button>
          {canApprove && (
            <Button
              variant={progress.hasMore ? "default" : "filled"}
              aria-keyshortcuts="a"
              leftSection={progress.hasMore && <IconArrowDown size={16} aria-hidden />}
              rightSection={<Key>A</Key>}
              {...approveClick}
            >
              {progress.hasMore ? "Read on" : "Approve"}
            </Button>
          )}
        </div>
      )}
    </div>
  );
}
