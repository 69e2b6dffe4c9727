apiVersion: v2
name: cairn
description: A cluster of Cairn, a distributed data system in one binary
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.25.0-0"
