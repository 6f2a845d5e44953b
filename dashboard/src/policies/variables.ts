// The names that a condition can use. `docs/rules.md` describes them, and a test keeps the two the same.

/** The meaning of each variable. */
export const VARIABLES: Record<string, string> = {
  "agent.id": "text",
  "agent.name": "text",
  "agent.owner": "text",
  "agent.description": "text",
  "agent.model_provider": "text",
  "agent.model_name": "text",
  "agent.framework": "text",
  "agent.metadata": "map of texts; a missing key fails",
  "person.id": "text; absent without a person",
  "person.roles": "list",
  "person.groups": "list",
  "request.scope": "list of the requested scopes",
  "request.ttl": "lifetime in seconds",
  "request.target_service": "URL or name, or 'any'",
  "request.intent": "the purpose that the agent states",
  "request.details": "list of the action's details",
  "request.single_use": "true or false",
  "request.signed": "true or false",
  "request.client_auth": "api_key, key, secret, workload or none",
  "request.grant_type": "the OAuth grant",
  "request.trusted_issuer": "URL of the issuer",
  "request.delegation.depth": "0 for a token of its own",
  "request.delegation.subject": "id for which the token acts",
  "request.delegation.parent_agent": "id of the delegating agent",
  now: "time of the request",
};

export const FUNCTIONS = "has size int double string timestamp duration".split(" ");

/** The functions that follow a value and a dot. */
export const METHODS =
  `contains startsWith endsWith matches all exists exists_one filter map getFullYear getMonth getDate
  getDayOfMonth getDayOfWeek getDayOfYear getHours getMinutes getSeconds getMilliseconds`.split(/\s+/);
