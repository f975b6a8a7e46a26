apiVersion: v2
name: kahuna
description: A distributed key/value store with locks and sequences
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
