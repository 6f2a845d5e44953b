// The node serves the output below /dashboard. For development, `npx vite` passes all other requests on to the node
// at $AUTHRAI_URL.

import { tanstackRouter } from "@tanstack/router-plugin/vite";
import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";
import { compress } from "./build/compress";
import { sentences } from "./build/sentences";

/** The pages of the node use the same font, so it has a name without a hash. */
const isFont = (names: string[]) => names.some((name) => name.startsWith("inter-latin-wght"));

export default defineConfig({
  base: "/dashboard/",
  plugins: [tanstackRouter({ target: "react", autoCodeSplitting: true }), react(), sentences, compress],
  build: {
    modulePreload: { polyfill: false },
    rollupOptions: {
      output: {
        assetFileNames: ({ names }) => (isFont(names) ? "assets/inter.woff2" : "assets/[name]-[hash][extname]"),
      },
    },
  },
  server: { proxy: { "^/(?!dashboard)": process.env.AUTHRAI_URL ?? "http://127.0.0.1:8080" } },
});
