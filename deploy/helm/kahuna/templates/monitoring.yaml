{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {{ include "kahuna.selector" . }}
  podMetricsEndpoints:
    - port: http
      interval: 15s
      # The alerts select this job.
      relabelings: [{targetLabel: job, replacement: kahuna}]
      {{- with include "kahuna.tlsSecret" . }}
      scheme: https
      tlsConfig:
        serverName: {{ $.Release.Name }}.{{ $.Release.Namespace }}.svc
        ca:
          secret: {name: {{ . }}, key: ca.crt}
      {{- end }}
      {{- with .Values.monitoring.tokenSecret }}
      authorization:
        credentials: {name: {{ . }}, key: token}
      {{- end }}
{{- end }}
---
{{- if .Values.monitoring.alerts }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
