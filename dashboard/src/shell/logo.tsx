// The AuthRAI logo. `crates/api/src/pages/layout.rs` has a copy for server-rendered pages.

import { ThemeIcon } from "@mantine/core";

export const Logo = ({ size = 30 }: { size?: number }) => (
  <ThemeIcon size={size} radius="md">
    <svg
      width="60%"
      viewBox="0 0 24 24"
      fill="none"
      stroke="currentColor"
      strokeWidth={2}
      strokeLinecap="round"
      strokeLinejoin="round"
      aria-hidden="true"
    >
      <path d="M12 2 4 5v7c0 5 3.5 8.5 8 10 4.5-1.5 8-5 8-10V5zM9 12l2 2 4-4" />
    </svg>
  </ThemeIcon>
);
