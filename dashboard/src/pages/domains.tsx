// Domains: prove that the organisation controls them.

import type { Schema } from "../api";
import { ActionForm } from "../form";
import { PagedTable } from "../list";
import { ActionButton, CopyButton, Opener, Page, Status, Time } from "../ui";

type Domain = Schema<"Domain">;

export function Domains() {
  const add = (
    <Opener label="Add domain" title="Add a domain" primary>
      {(close) => (
        <ActionForm
          fields={[{ name: "domain", label: "Domain", required: true, hint: "example.com" }]}
          submit="Add"
          action={({ domain = "" }) =>
            (api) =>
              api.POST("/v1/domains", { body: { domain } })
            }
          done={close}
        />
      )}
    </Opener>
  );
  return (
    <Page title="Domains" actions={add}>
      <p className="hint">Create the TXT record at your DNS provider, then check the domain.</p>
      <PagedTable<Domain>
        caption="Domains"
        queryKey={["domains"]}
        page={(query) => (api) => api.GET("/v1/domains", { params: { query } })}
        id={(domain) => domain.id}
        empty="No domain."
        columns={[
          ["Domain", (domain) => domain.domain],
          ["Status", (domain) => <Status value={domain.status} />],
          ["TXT record", (domain) => <Record record={domain.txt_record} />],
          ["Last check", (domain) => <Time at={domain.last_checked_at} />],
          ["Actions", (domain) => <Actions domain={domain} />],
        ]}
      />
    </Page>
  );
}

function Record({ record }: { record: Schema<"TxtRecord"> }) {
  return (
    <div className="record">
      <code>{record.name}</code> <CopyButton label="Copy name" text={record.name} />
      <code>{record.value}</code> <CopyButton label="Copy value" text={record.value} />
    </div>
  );
}

function Actions({ domain }: { domain: Domain }) {
  const params = { path: { id: domain.id } };
  return (
    <div className="actions">
      <ActionButton
        label="Check"
        about={domain.domain}
        action={(api) => api.POST("/v1/domains/{id}/verify", { params })}
      />
      <ActionButton
        label="Delete"
        about={domain.domain}
        danger
        confirm="The organisation loses the verification of this domain."
        action={(api) => api.DELETE("/v1/domains/{id}", { params })}
      />
    </div>
  );
}
