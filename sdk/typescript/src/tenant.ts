/** The organization and environment of an agent, which its guards send with every call. */

import { ConfigurationError } from "./errors.ts";

/** One environment of one organization, with the API's field names. */
export interface Tenant {
  organization_id: string;
  environment: string;
}

export const ORGANIZATION = /^org_[0-7][0-9a-hjkmnp-tv-z]{25}$/;
const ISSUER_PATH = /\/o\/(\w+)\/(live|test)$/;

/**
 * Reads the tenant from the issuer. A cluster's root issuer names none, and serves `organization` in `live`.
 *
 * @throws {ConfigurationError} If neither the issuer nor `organization` names an organization, or they disagree.
 */
export function tenantOf(issuerPath: string, organization: string | undefined): Tenant {
  const [, organizationId = organization, environment = "live"] = ISSUER_PATH.exec(issuerPath) ?? [];
  if (organization && organization !== organizationId) {
    throw new ConfigurationError(
      `The issuer belongs to ${organizationId}, but the agent is configured for another organization. Correct ` +
        "AUTHRAI_ISSUER or AUTHRAI_ORGANIZATION, or pass `organization` to Agent.",
    );
  }
  if (organizationId && ORGANIZATION.test(organizationId)) return { organization_id: organizationId, environment };

  throw new ConfigurationError(
    "A guard needs its agent's organization, and the issuer does not name one. Set AUTHRAI_ORGANIZATION to your " +
      "organization id (org_…), or pass `organization` to Agent. `authrai dev` and `authrai login` print it.",
  );
}
