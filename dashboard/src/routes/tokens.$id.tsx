// One token, also after it has ended.

import { createFileRoute } from "@tanstack/react-router";
import { TokenPage } from "../tokens/token";

export const Route = createFileRoute("/tokens/$id")({ component: () => <TokenPage id={Route.useParams().id} /> });
