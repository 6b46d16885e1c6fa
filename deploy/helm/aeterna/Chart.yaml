apiVersion: v2
name: aeterna
description: Exact code search over git repositories, as one server or a cluster of identical nodes
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.30.0-0"
