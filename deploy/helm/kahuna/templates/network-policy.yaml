{{- /* A cluster with a password of its own gets the policy only by `clients`, so that an upgrade cuts no client off. */}}
{{- if or .Values.clients (has "root" (include "kahuna.ownSecrets" . | fromJsonArray)) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
spec:
  podSelector:
    matchLabels: {{ include "kahuna.selector" . }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {}
        {{- range .Values.clients }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
