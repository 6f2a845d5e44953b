// The page of one tool of a resource.

import { createFileRoute } from "@tanstack/react-router";
import { ToolPage } from "../resources/tool";

export const Route = createFileRoute("/resources/$id_/tools/$tool")({
  component: () => <ToolPage id={Route.useParams().id} name={Route.useParams().tool} />,
  // Browsers resolve the segments `.` and `..`, which are valid tool names. No tool name contains `~`.
  params: {
    parse: ({ id, tool }) => ({ id, tool: tool.replace(/^~/, "") }),
    stringify: ({ id, tool }) => ({ id, tool: /^\.\.?$/.test(tool) ? `~${tool}` : tool }),
  },
});
