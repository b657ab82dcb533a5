apiVersion: v2
name: barnabas
description: A distributed commit log with Kafka's model and guarantees, served over gRPC
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.28.0-0"
keywords: [kafka, commit-log, streaming, grpc]
