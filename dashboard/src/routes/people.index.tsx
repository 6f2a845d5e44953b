// The people of the organisation.

import { createFileRoute } from "@tanstack/react-router";
import { People } from "../people/list";

export const Route = createFileRoute("/people/")({ component: People });
