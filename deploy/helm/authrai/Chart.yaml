apiVersion: v2
name: authrai
description: A self-hosted, clustered identity and token service for AI agents
type: application
version: 0.1.0
appVersion: 0.1.0
# A node reads its id from the pod index label.
kubeVersion: ">=1.28.0-0"
