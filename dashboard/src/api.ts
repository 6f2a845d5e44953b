// The client of the public API, with types that are generated from its OpenAPI document.
//
// A request is an `Action`: a function of the client. So the same code sends a request and shows it
// as a curl command.

import createClient, { type Client } from "openapi-fetch";
import type { components, paths } from "./schema";

export type Schema<Name extends keyof components["schemas"]> = components["schemas"][Name];
export type Api = Client<paths>;
export type Problem = Schema<"Problem">;

/** A request to the API. */
export type Action<Result> = (api: Api) => Promise<{ data?: Result; error?: unknown; response: Response }>;

/** An error that the API has described. */
export class ApiError extends Error {
  constructor(readonly problem: Problem) {
    super(problem.detail);
  }
}

// The node changes nothing for a session cookie without the first header, which protects from requests of
// other sites. The second names the environment in which a person works in this tab; a key has its own.
const ENVIRONMENT = "authrai-environment";
export const headers = { "AuthRAI-Session": "1", "AuthRAI-Environment": sessionStorage.getItem(ENVIRONMENT) ?? "live" };

/** Lets a person work in another environment. */
export function chooseEnvironment(environment: "live" | "test") {
  sessionStorage.setItem(ENVIRONMENT, environment);
  location.reload();
}

const options = { baseUrl: location.origin, headers };
const api = createClient<paths>(options);

/** Sends a request, and returns the body of a successful response. */
export async function send<Result>(action: Action<Result>): Promise<Result> {
  const { data, error, response } = await action(api).catch(() => {
    throw new Error("The node does not answer. Check that it runs and that you are online.");
  });
  if (!response.ok) throw new ApiError(error as Problem);
  return data as Result;
}

/** Returns the curl command for a request. */
export async function asCurl(action: Action<unknown>): Promise<string> {
  let command = "";
  const record = async (request: Request) => {
    const body = await request.text();
    const quoted = (text: string) => `'${text.replaceAll("'", String.raw`'\''`)}'`;
    const parts = [`curl -X ${request.method} ${quoted(request.url)}`];
    parts.push('-H "Authorization: Bearer $AUTHRAI_KEY"');
    if (body) parts.push("-H 'Content-Type: application/json'", `-d ${quoted(body)}`);
    command = parts.join(" \\\n  ");
    return Response.json({});
  };
  await action(createClient<paths>({ ...options, fetch: record }));
  return command;
}
