// The environment's configuration as one document. `?only=` selects a section.

import { createFileRoute } from "@tanstack/react-router";
import { ConfigurationPage } from "../configuration/page";

export const Route = createFileRoute("/configuration")({ component: ConfigurationPage });
