{{- include "kahuna.check" . -}}
# Gives each node a lasting name. Founders must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "kahuna.selector" . }}
  ports:
    - {name: native, port: 2073}
---
# Leads clients to the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector: {{ include "kahuna.selector" . }}
  ports:
    {{- range $name, $port := include "kahuna.ports" . | fromYaml }}
    - {name: {{ $name }}, port: {{ $port }}}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "kahuna.selector" . }}
