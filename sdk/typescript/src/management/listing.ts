/** A list of the API, which is read page by page. */

/** What every page has. */
export interface Page {
  data: unknown[];
  next_starting_after: string | number | null;
}

/**
 * A `for await` reads the whole list, and requests each page when it is needed.
 *
 * The parameter `limit` is the size of a page, and does not end the loop. Each loop begins again at the start.
 */
export class Listing<P extends Page> implements AsyncIterable<P["data"][number]> {
  readonly #load: (position: object) => Promise<P>;

  /** @param load Requests a page, with these parameters in place of those of the call. */
  constructor(load: (position: object) => Promise<P>) {
    this.#load = load;
  }

  /** Returns only the first page, with its `data`, their `names`, the `total` and `next_starting_after`. */
  page(): Promise<P> {
    return this.#load({});
  }

  /** Yields whole pages. */
  async *pages(): AsyncGenerator<P, void> {
    let page = await this.page();
    yield page;
    // Only the cursor tells the end, because a page with filters can be empty.
    while (page.next_starting_after !== null) {
      page = await this.#load({ starting_after: page.next_starting_after, offset: undefined });
      yield page;
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<P["data"][number], void> {
    for await (const page of this.pages()) yield* page.data as P["data"][number][];
  }

  /** Returns all items. They must fit into memory, so read the audit log in a loop instead. */
  async toArray(): Promise<P["data"][number][]> {
    const items = [];
    for await (const item of this) items.push(item);
    return items;
  }
}
