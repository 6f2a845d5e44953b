/** A token as its holder sees it. */

/** An issued token. Logging it or converting it to JSON or a string never reveals the secret. */
export class Token {
  /** The token's id (`tok_…`) in the audit log. It is not a secret. */
  readonly id: string;
  /** The scopes that were granted. */
  readonly scope: readonly string[];
  /** The resource that the token is for. Absent if it is for every resource. */
  readonly resource: string | undefined;
  /** When the token expires, by this machine's clock. */
  readonly expiresAt: Date;
  readonly #text: string;

  constructor(text: string, facts: TokenFacts) {
    this.#text = text;
    this.id = facts.id;
    this.scope = Object.freeze([...facts.scope]);
    this.resource = facts.resource;
    this.expiresAt = facts.expiresAt;
  }

  /** The raw token, for passing to an agent in another process. Treat it as a secret. */
  get text(): string {
    return this.#text;
  }

  /** The `Authorization` header that presents the token. */
  get headers(): Record<string, string> {
    return { Authorization: `Bearer ${this.#text}` };
  }

  toString(): string {
    return `Token(${this.id})`;
  }
}

interface TokenFacts {
  id: string;
  scope: readonly string[];
  expiresAt: Date;
  resource?: string | undefined;
}
