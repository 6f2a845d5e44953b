//! Issuers shared by all of a platform's customers, and the claims that identify a customer.
//!
//! For example, anyone can run a job on GitHub and get a token from its issuer. Platforms that give
//! each customer its own issuer are not listed.

use url::Url;

/// An issuer that serves many owners.
#[derive(Debug)]
pub struct SharedIssuer {
    /// The platform's name, for messages.
    pub name: &'static str,
    /// Lowercase host and path. A trailing `/*` matches any subpath.
    urls: &'static [&'static str],
    /// Claims whose entire value identifies the owner.
    pub(super) exact: &'static [&'static str],
    /// Claims that start with the owner, as (claim name, prefix before the owner, separator after
    /// it).
    pub(super) owned: &'static [(&'static str, &'static str, char)],
}

const SHARED: &[SharedIssuer] = &[
    SharedIssuer {
        name: "GitHub",
        urls: &["token.actions.githubusercontent.com/*", "vstoken.actions.githubusercontent.com/*"],
        exact: &["enterprise_id", "repository_id", "repository_owner", "repository_owner_id"],
        owned: &[
            ("repository", "", '/'),
            ("sub", "repo:", '/'),
            ("sub", "repository_owner:", ':'),
            ("sub", "repository_owner_id:", ':'),
        ],
    },
    SharedIssuer {
        name: "GitLab.com",
        urls: &["gitlab.com/*"],
        exact: &["namespace_id", "namespace_path", "project_id"],
        owned: &[
            ("namespace_path", "", '/'),
            ("project_path", "", '/'),
            ("sub", "project_path:", '/'),
        ],
    },
    SharedIssuer {
        name: "Buildkite",
        urls: &["agent.buildkite.com/*"],
        exact: &["organization_id", "organization_slug", "pipeline_id"],
        owned: &[("sub", "organization:", ':')],
    },
    SharedIssuer {
        name: "CircleCI",
        urls: &["oidc.circleci.com"],
        exact: &["oidc.circleci.com/org-id", "oidc.circleci.com/project-id"],
        owned: &[("sub", "org/", '/')],
    },
    SharedIssuer {
        name: "Codefresh",
        urls: &["oidc.codefresh.io/*"],
        exact: &["account_id", "account_name", "pipeline_id"],
        owned: &[("sub", "account:", ':')],
    },
    SharedIssuer {
        name: "Depot",
        urls: &["identity.depot.dev/*"],
        exact: &["org_id"],
        owned: &[("sub", "spiffe://identity.depot.dev/org/", '/')],
    },
    SharedIssuer {
        name: "Namespace",
        urls: &["federation.namespaceapis.com/*"],
        exact: &["tenant_id"],
        owned: &[("sub", "", '/')],
    },
    SharedIssuer {
        name: "RWX",
        urls: &["cloud.rwx.com/*"],
        exact: &[],
        owned: &[("sub", "mint:", ':')],
    },
    SharedIssuer {
        name: "HCP Terraform",
        urls: &["app.terraform.io/*", "app.eu.terraform.io/*"],
        exact: &[
            "terraform_organization_id",
            "terraform_organization_name",
            "terraform_project_id",
            "terraform_workspace_id",
        ],
        owned: &[("sub", "organization:", ':'), ("terraform_full_workspace", "organization:", ':')],
    },
    SharedIssuer {
        name: "Pulumi Cloud",
        urls: &["api.pulumi.com/*"],
        exact: &["org"],
        owned: &[("sub", "pulumi:deploy:org:", ':'), ("sub", "pulumi:environments:org:", ':')],
    },
    SharedIssuer {
        name: "Scalr",
        urls: &["scalr.io/*"],
        exact: &[
            "scalr_account_id",
            "scalr_account_name",
            "scalr_environment_id",
            "scalr_workspace_id",
        ],
        owned: &[("sub", "account:", ':')],
    },
    SharedIssuer {
        name: "env0",
        urls: &["login.app.env0.com/*"],
        exact: &["organizationId", "sub"],
        owned: &[],
    },
    SharedIssuer {
        name: "Vercel",
        urls: &["oidc.vercel.com"],
        exact: &["owner", "owner_id", "project_id"],
        owned: &[("sub", "owner:", ':')],
    },
    SharedIssuer {
        name: "Deno Deploy",
        urls: &["oidc.deno.com/*"],
        exact: &["app_id", "org_id", "org_slug"],
        owned: &[("sub", "deployment:", '/')],
    },
    SharedIssuer {
        name: "Modal",
        urls: &["oidc.modal.com/*"],
        exact: &["workspace_id"],
        owned: &[("sub", "modal:workspace_id:", ':')],
    },
    SharedIssuer {
        name: "Google",
        urls: &["accounts.google.com/*"],
        exact: &["email", "sub"],
        owned: &[],
    },
    SharedIssuer {
        name: "Amazon Cognito",
        urls: &["cognito-identity.amazonaws.com/*"],
        exact: &["sub"],
        owned: &[],
    },
    SharedIssuer {
        name: "Azure DevOps",
        urls: &["vstoken.dev.azure.com", "app.vstoken.visualstudio.com"],
        exact: &["org_id", "prj_id"],
        owned: &[("sub", "sc://", '/'), ("sub", "p://", '/')],
    },
    // The long id is the tenant for all personal accounts.
    SharedIssuer {
        name: "Microsoft",
        urls: &[
            "login.microsoftonline.com/common/*",
            "login.microsoftonline.com/organizations/*",
            "login.microsoftonline.com/consumers/*",
            "login.microsoftonline.com/9188040d-6c67-4c5b-b112-36a304b66dad/*",
            "sts.windows.net/9188040d-6c67-4c5b-b112-36a304b66dad/*",
        ],
        exact: &["oid", "sub"],
        owned: &[],
    },
    // For these, only the full `sub` is known to identify the owner.
    SharedIssuer {
        name: "this platform",
        urls: &[
            "api.cursor.com/*",
            "api2.cursor.sh/*",
            "app.devin.ai/*",
            "app.warp.dev/*",
            "codeberg.org/*",
            "issuer.enforce.dev/*",
            "oidc-configuration.audit-log.githubusercontent.com/*",
            "proidc.upbound.io/*",
            "sandboxes.cloud/*",
            "studio.datachain.ai/*",
            "tokens.cloud.shisho.dev/*",
        ],
        exact: &["sub"],
        owned: &[],
    },
];

impl SharedIssuer {
    /// Looks up a shared issuer by URL or trust domain, in any spelling.
    pub fn at(issuer: &str) -> Option<&'static Self> {
        let location = location_of(issuer)?;
        SHARED.iter().find(|shared| is_among(&location, shared.urls))
    }
}

/// Normalizes a URL to the host and path form used in the tables.
pub(super) fn location_of(issuer: &str) -> Option<String> {
    let url = Url::parse(issuer).ok()?;
    let host = url.host_str()?.trim_end_matches('.');
    let mut parts = vec![host];
    parts.extend(url.path().split('/').filter(|segment| !segment.is_empty()));
    Some(parts.join("/").to_ascii_lowercase())
}

/// Returns whether `location` equals one of `patterns`, or is under one that ends with `/*`.
pub(super) fn is_among(location: &str, patterns: &[&str]) -> bool {
    patterns.iter().any(|pattern| match pattern.strip_suffix("/*") {
        Some(start) => location
            .strip_prefix(start)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/')),
        None => location == *pattern,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_spelling_hides_a_shared_issuer() {
        for (issuer, expected) in [
            ("https://agent.buildkite.com", Some("Buildkite")),
            ("HTTPS://Agent.Buildkite.com.:443//?x", Some("Buildkite")),
            ("https://agent%2Ebuildkite.com/", Some("Buildkite")),
            ("https://agent.buildkite.com.example", None),
            ("https://token.actions.githubusercontent.com/acme", Some("GitHub")),
            ("https://api.pulumi.com/oidc", Some("Pulumi Cloud")),
            ("spiffe://identity.depot.dev", Some("Depot")),
            ("https://oidc.vercel.com/", Some("Vercel")),
            ("https://oidc.vercel.com/acme", None),
            ("https://login.microsoftonline.com/Common/v2.0", Some("Microsoft")),
            ("https://login.microsoftonline.com/72f988bf/v2.0", None),
        ] {
            assert_eq!(SharedIssuer::at(issuer).map(|shared| shared.name), expected, "{issuer}");
        }
    }

    #[test]
    fn workload_docs_list_every_shared_issuer_with_its_claims() {
        let page = include_str!("../../../../docs/workloads.md");
        for shared in SHARED {
            let urls = shared.urls.iter().map(|url| url.trim_end_matches("/*"));
            let claims = shared.exact.iter().copied().chain(shared.owned.iter().map(|it| it.0));
            let words: Vec<String> = urls.chain(claims).map(|word| format!("`{word}")).collect();
            let is_row = |line: &str| words.iter().all(|word| line.contains(word));
            assert!(page.lines().any(is_row), "{words:?}");
        }
    }
}
