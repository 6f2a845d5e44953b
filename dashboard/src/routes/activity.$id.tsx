// A call's details, next to the list of calls.

import { createFileRoute } from "@tanstack/react-router";
import { CallDetails } from "../activity/details";

export const Route = createFileRoute("/activity/$id")({ component: () => <CallDetails id={Route.useParams().id} /> });
