// Text of tenants and agents, which must not reverse, hide or push away the text around it.

// Control characters, spaces other than U+0020, characters without a shape, and towers of marks.
const HIDDEN = /(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]|(?<=\p{M}{3})\p{M}/gu;

const escaped = (character: string) => (character === "\n" ? "\\n" : `\\u{${character.codePointAt(0)?.toString(16)}}`);

/** Returns the text with an escape in place of each hidden character. */
export function visible(text: string): string {
  return text.replace(HIDDEN, escaped);
}

/** Shows the text in its own direction, and says how many characters beyond `most` are left out. */
export function Untrusted({ text, most = 200 }: { text: string; most?: number }) {
  const characters = [...visible(text)];
  return (
    <>
      <bdi className="untrusted">{characters.slice(0, most).join("")}</bdi>
      {characters.length > most && `… (+${characters.length - most})`}
    </>
  );
}
