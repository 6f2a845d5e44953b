// A code editor field with syntax highlighting and inline errors. Tab moves focus out of it.

import { closeBrackets } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { setDiagnostics } from "@codemirror/lint";
import type { Extension } from "@codemirror/state";
import { EditorView, highlightSpecialChars, keymap } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { Input } from "@mantine/core";
import { getNonce } from "get-nonce";
import { type ReactNode, type Ref, useEffectEvent, useId, useImperativeHandle, useLayoutEffect, useRef } from "react";
import { Message } from "../ui/untrusted";
import "./policies.css";

/** An error spanning two offsets in the text. */
export type Mark = { from: number; to: number; message: string };

const colors = HighlightStyle.define([
  { tag: [tags.variableName, tags.propertyName], color: "var(--link)" },
  { tag: tags.string, color: "var(--good)" },
  { tag: [tags.number, tags.keyword], color: "var(--waiting)" },
  { tag: tags.comment, color: "var(--mantine-color-dimmed)" },
]);

/** Handles typing over a selection. Chromium would preserve its color with an inline style, which the CSP forbids. */
const typeOverSelection = EditorView.domEventHandlers({
  beforeinput({ inputType, data }, view) {
    const selection = getSelection();
    if (inputType !== "insertText" || data === null || selection?.type !== "Range") return false;
    const { startContainer, startOffset, endContainer, endOffset } = selection.getRangeAt(0);
    const [anchor, head] = [view.posAtDOM(startContainer, startOffset), view.posAtDOM(endContainer, endOffset)];
    // The editor's selection may lag behind the browser's, or extend past the rendered lines.
    const { from, to } = view.state.selection.main;
    if (anchor < from || to < head) view.dispatch({ selection: { anchor, head } });
    view.dispatch(view.state.replaceSelection(data), { userEvent: "input.type" });
    return true;
  },
});

const COMMON = [
  typeOverSelection,
  history(),
  keymap.of([...defaultKeymap, ...historyKeymap]),
  closeBrackets(),
  bracketMatching(),
  highlightSpecialChars({ addSpecialChars: /\p{Cf}/u }),
  syntaxHighlighting(colors),
  EditorView.lineWrapping,
];

/** `reveal` moves the cursor to an offset and scrolls it into view. */
export type CodeHandle = { reveal: (offset: number) => void };

type Props = {
  ref?: Ref<CodeHandle>;
  label: string;
  description?: ReactNode;
  /** Must be referentially stable. */
  language: Extension;
  value: string;
  onChange: (value: string) => void;
  marks: Mark[];
  /** Hides the label and the list of errors, for a page that shows its own. */
  isBare?: boolean;
  hidesLabel?: boolean;
};

export function CodeField({ ref, label, description, language, value, onChange, marks, isBare, hidesLabel }: Props) {
  const id = useId();
  const parent = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(null);
  const edited = useEffectEvent((text: string) => text !== value && onChange(text));
  const isValid = marks.length === 0;
  useImperativeHandle(ref, () => ({
    reveal(anchor) {
      view.current?.dispatch({ selection: { anchor }, effects: EditorView.scrollIntoView(anchor, { y: "center" }) });
      view.current?.focus();
    },
  }));

  useLayoutEffect(() => {
    const described = `${id}-error ${id}-description`;
    const extensions = [
      COMMON,
      language,
      EditorView.cspNonce.of(getNonce() ?? ""),
      // The explicit tabindex tells accessibility checkers that the keyboard can scroll the editor.
      EditorView.contentAttributes.of({
        "aria-labelledby": `${id}-label`,
        "aria-describedby": described,
        tabindex: "0",
      }),
      EditorView.updateListener.of(({ docChanged, state }) => docChanged && edited(state.doc.toString())),
    ];
    const editor = new EditorView({ parent: parent.current ?? undefined, extensions });
    view.current = editor;
    return () => editor.destroy();
  }, [id, language]);

  // Runs after every render to keep the editor's text and errors in sync with the props. It is a layout effect because
  // a deferred one could undo a keystroke made in between.
  useLayoutEffect(() => {
    const editor = view.current;
    if (!editor) return;
    if (editor.state.doc.toString() !== value)
      editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: value }, selection: { anchor: 0 } });
    const within = (offset: number) => Math.min(offset, editor.state.doc.length);
    const diagnostics = marks.map(({ from, to, message }) => ({
      from: within(from),
      to: within(to),
      message,
      severity: "error" as const,
    }));
    editor.dispatch(setDiagnostics(editor.state, diagnostics));
  });

  const errors = marks.slice(0, 5).map(({ from, message }) => (
    <span key={from + message} className="code-error">
      <Message text={message} />
    </span>
  ));
  return (
    <Input.Wrapper
      id={id}
      label={label}
      labelElement="div"
      labelProps={{ display: isBare || hidesLabel ? "none" : undefined }}
      description={description}
      error={!isValid && !isBare && errors}
      errorProps={{ role: "alert" }}
    >
      <div ref={parent} className="code" data-invalid={!isValid || undefined} />
    </Input.Wrapper>
  );
}
