"""Clusters, Kubernetes and proxies."""
