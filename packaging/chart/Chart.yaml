apiVersion: v2
name: barnabas
description: A broker for Apache Kafka's protocol, with its metadata quorum built in
version: 0.14.0
appVersion: 0.14.0
kubeVersion: ">=1.28.0-0" # node ids come from the label apps.kubernetes.io/pod-index
