// Parses and spells the part of CEL that condition rows use.
//
// A row that is not filled in yet has a hole, such as `<number>`, in place of a value. That is not valid CEL, so the
// server can never accept an incomplete condition.

export type LiteralType = "number" | "text" | "boolean";

type Form =
  /** A number keeps its digits, so that it is never rounded. A hole has no `value`. */
  | { kind: "literal"; type: LiteralType; value?: string }
  | { kind: "null" }
  /** A variable, or a member of one. The hole `<argument>` has no names. */
  | { kind: "path"; names: string[] }
  | { kind: "list"; items: Term[] }
  | { kind: "not"; operand: Term }
  /** A function or an operator. A method's target is its first operand. */
  | { kind: "call"; name: string; operands: Term[] }
  | { kind: "and" | "or"; operands: Term[] };

/** An expression, and its offsets in the text. They include its parentheses, if it has any. */
export type Term = Form & { from: number; to: number; isParenthesized?: boolean };

type Token = { text: string; from: number; to: number };

const TOKEN =
  /\s*(<(?:number|text|argument)>|-?\d+(?:\.\d+)?(?![\w.])|[A-Za-z_]\w*|'(?:\\.|[^'\\\n\r])*'|"(?:\\.|[^"\\\n\r])*"|[=!<>]=|&&|\|\||[<>!()[\].,])/gy;

const RELATIONS = ["==", "!=", "<", "<=", ">", ">=", "in"];

const RESERVED = `as break const continue else false for function if import in let loop namespace null package return
  true var void while`.split(/\s+/);

/** The server accepts 1,024 bytes. Longer drafts are still read, so that it can reject them at their rows. */
const LENGTH_MAX = 4_096;
const DEPTH_MAX = 32;

export const isIdentifier = (name: string) => /^[A-Za-z_]\w*$/.test(name) && !RESERVED.includes(name);

/** Spells a string literal, with escapes for whatever would be invisible. */
export function quote(text: string): string {
  const escaped = text.replace(/['\\]/g, "\\$&").replace(/(?! )[\p{C}\p{Z}]/gu, (character) => {
    const code = (character.codePointAt(0) ?? 0).toString(16);
    return code.length > 4 ? `\\U${code.padStart(8, "0")}` : `\\u${code.padStart(4, "0")}`;
  });
  return `'${escaped}'`;
}

/** Spells the selection of a member: `.name`, or `['any name']`. */
export const selection = (name: string) => (isIdentifier(name) ? `.${name}` : `[${quote(name)}]`);

class Unsupported extends Error {}

const ESCAPES: Record<string, string> = { "\\": "\\", "'": "'", '"': '"', n: "\n", r: "\r", t: "\t" };

function unquote(literal: string): string {
  return literal.slice(1, -1).replace(/\\(u[\da-fA-F]{4}|U000[\da-fA-F]{5}|.)/g, (_, sequence: string) => {
    if (sequence.length > 1) return String.fromCodePoint(Number.parseInt(sequence.slice(1), 16));

    const character = ESCAPES[sequence];
    if (character === undefined) throw new Unsupported();
    return character;
  });
}

class Parser {
  private position = 0;
  private depth = 0;

  constructor(private readonly tokens: Token[]) {}

  whole(): Term {
    const term = this.expression();
    if (this.position < this.tokens.length) throw new Unsupported();
    return term;
  }

  private next(): Token {
    const token = this.tokens[this.position++];
    if (!token) throw new Unsupported();
    return token;
  }

  private accept(text: string): boolean {
    const isNext = this.tokens[this.position]?.text === text;
    if (isNext) this.position += 1;
    return isNext;
  }

  private expect(text: string) {
    if (!this.accept(text)) throw new Unsupported();
  }

  /** Makes a term that starts at `from` and ends with the last token read. */
  private term(from: number, form: Form): Term {
    return { ...form, from, to: this.tokens[this.position - 1]?.to ?? from };
  }

  private expression(): Term {
    if (++this.depth > DEPTH_MAX) throw new Unsupported();
    const term = this.chain("or", "||", () => this.chain("and", "&&", () => this.relation()));
    this.depth -= 1;
    return term;
  }

  private chain(kind: "and" | "or", operator: string, operand: () => Term): Term {
    const first = operand();
    const operands = [first];
    while (this.accept(operator)) operands.push(operand());
    return operands.length > 1 ? this.term(first.from, { kind, operands }) : first;
  }

  private relation(): Term {
    const left = this.unary();
    const name = RELATIONS.find((relation) => this.accept(relation));
    if (!name) return left;

    const operands = [left, this.unary()];
    return this.term(left.from, { kind: "call", name, operands });
  }

  private unary(): Term {
    const from = this.tokens[this.position]?.from ?? 0;
    if (!this.accept("!")) return this.member();
    return this.term(from, { kind: "not", operand: this.member() });
  }

  private member(): Term {
    let term = this.primary();
    for (;;) {
      if (this.accept(".")) {
        const name = this.next().text;
        if (!isIdentifier(name)) throw new Unsupported();

        term = this.accept("(")
          ? this.term(term.from, { kind: "call", name: `.${name}`, operands: [term, ...this.items(")")] })
          : this.select(term, name);
      } else if (this.accept("[")) {
        const name = this.next().text;
        if (!/^['"]/.test(name)) throw new Unsupported();

        this.expect("]");
        term = this.select(term, unquote(name));
      } else {
        return term;
      }
    }
  }

  private select(object: Term, name: string): Term {
    if (object.kind !== "path" || object.names.length === 0) throw new Unsupported();
    return this.term(object.from, { kind: "path", names: [...object.names, name] });
  }

  private items(end: string): Term[] {
    const items: Term[] = [];
    while (!this.accept(end)) {
      if (items.length > 0) this.expect(",");
      items.push(this.expression());
    }
    return items;
  }

  private primary(): Term {
    const { text, from } = this.next();
    if (text !== "(") return this.term(from, this.atom(text));

    const inner = this.expression();
    this.expect(")");
    return { ...this.term(from, inner), isParenthesized: true };
  }

  private atom(text: string): Form {
    if (text === "[") return { kind: "list", items: this.items("]") };
    if (text === "null") return { kind: "null" };
    if (text === "<argument>") return { kind: "path", names: [] };
    if (text === "<number>") return { kind: "literal", type: "number" };
    if (text === "<text>") return { kind: "literal", type: "text" };
    if (text === "true" || text === "false") return { kind: "literal", type: "boolean", value: text };
    if (/^-?\d/.test(text)) return { kind: "literal", type: "number", value: text };
    if (/^['"]/.test(text)) return { kind: "literal", type: "text", value: unquote(text) };
    if (!isIdentifier(text)) throw new Unsupported();

    if (this.accept("(")) return { kind: "call", name: text, operands: this.items(")") };
    return { kind: "path", names: [text] };
  }
}

/** Returns undefined for invalid CEL, and for any that rows never use, such as arithmetic and comments. */
export function parse(text: string): Term | undefined {
  if (text.length > LENGTH_MAX) return undefined;

  const tokens = [...text.matchAll(TOKEN)].map(({ 0: spaced, 1: token = "", index }) => {
    const to = index + spaced.length;
    return { text: token, from: to - token.length, to };
  });
  if (text.slice(tokens.at(-1)?.to).trim()) return undefined;

  try {
    return new Parser(tokens).whole();
  } catch (error) {
    if (error instanceof Unsupported) return undefined;
    throw error;
  }
}
