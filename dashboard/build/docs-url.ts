// Writes AUTHRAI_DOCS_URL into the page, for the links to guides.

import type { Plugin } from "vite";

export const docsUrl: Plugin = {
  name: "docs-url",
  transformIndexHtml() {
    const url = process.env.AUTHRAI_DOCS_URL ?? "";
    if (url && !/^https?:\/\//.test(url)) throw new Error(`AUTHRAI_DOCS_URL must be an HTTP or HTTPS URL, not ${url}`);

    return [{ tag: "meta", attrs: { name: "docs-url", content: url.replace(/\/$/, "") }, injectTo: "head" }];
  },
};
