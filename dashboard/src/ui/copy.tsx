// Copyable IDs, snippets and JSON.

import { ActionIcon, Code, UnstyledButton } from "@mantine/core";
import { useTimeout } from "@mantine/hooks";
import { notifications } from "@mantine/notifications";
import { IconCheck, IconCopy } from "@tabler/icons-react";
import { useState } from "react";
import { stringify } from "../api/verbatim";
import { visible } from "./untrusted";

/** Copies text and returns whether it succeeded. The clipboard API is only available on HTTPS and localhost. */
export async function copy(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    const title = "Your browser blocked copying. Select this text instead.";
    notifications.show({ title, message: <Code block>{text}</Code>, color: "red", autoClose: false });
    return false;
  }
}

function useCopy(text: string) {
  const [isCopied, setCopied] = useState(false);
  const { start } = useTimeout(() => setCopied(false), 1_500);
  const Icon = isCopied ? IconCheck : IconCopy;
  return { icon: <Icon size={14} aria-hidden />, onClick: () => copy(text).then(setCopied).then(start) };
}

/** Abbreviates an ID, as in `agent_01ma…qd9ff`. */
export const shortened = (id: string) => id.replace(/^((?:[a-z]+_)?.{4}).{8,}(.{5})$/, "$1…$2");

/** Shows an abbreviated ID or hash. Clicking copies the full value. */
export function Id({ id }: { id: string }) {
  const { icon, onClick } = useCopy(id);
  return (
    <UnstyledButton className="id" title={id} aria-label={`Copy ${shortened(id)}`} onClick={onClick}>
      {shortened(id)} {icon}
    </UnstyledButton>
  );
}

/** Shows a command or code with a copy button. `label` is its accessible name. */
export function Snippet({ code, label, isFocused }: { code: string; label: string; isFocused?: boolean }) {
  const { icon, onClick } = useCopy(code);
  return (
    <figure className="snippet" aria-label={label}>
      {/* Multi-line code scrolls, including by keyboard. A single line wraps so it is fully visible. */}
      <Code block tabIndex={code.includes("\n") ? 0 : undefined}>
        {code.split("\n").map(visible).join("\n")}
      </Code>
      <ActionIcon variant="default" aria-label={`Copy ${label}`} data-autofocus={isFocused} onClick={onClick}>
        {icon}
      </ActionIcon>
    </figure>
  );
}

export const Json = ({ value }: { value: unknown }) => <Snippet code={stringify(value, 2)} label="JSON" />;
