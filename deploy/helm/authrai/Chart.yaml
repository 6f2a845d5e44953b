apiVersion: v2
name: authrai
description: A self-hosted, clustered identity and token service for AI agents
type: application
version: 0.2.0
appVersion: 0.2.0
keywords: [identity, oauth, mcp, agents]
# The scaling policy is a ValidatingAdmissionPolicy.
kubeVersion: ">=1.30.0-0"
