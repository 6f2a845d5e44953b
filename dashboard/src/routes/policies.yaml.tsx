// All policies as YAML.

import { createFileRoute } from "@tanstack/react-router";
import { PoliciesFile } from "../policies/file";
import { usePolicies } from "../policies/queries";
import { Loaded } from "../ui/loaded";

export const Route = createFileRoute("/policies/yaml")({ component: AllPolicies });

function AllPolicies() {
  return (
    <Loaded query={usePolicies()} what="the policies" height={320}>
      {({ data }) => <PoliciesFile policies={data} />}
    </Loaded>
  );
}
