{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if and $running (gt (int $running.spec.replicas) (int .Values.replicas)) }}
{{- $script := .Files.Get "files/scale-down.sh" }}
{{ include "kahuna.job" (dict "root" . "name" "scale-down" "hook" "pre-upgrade,pre-rollback"
    "command" (list "sh" "-c" $script "scale-down" .Release.Name (toString .Values.replicas))) }}
{{- end }}
---
{{- with .Values.backups }}
{{- if .target }}
{{- $command := list "kahuna" "backup" "schedule" .target "--every" .every "--keep" (toString .keep) "--timeout" "10m" }}
{{- if .keySecret }}{{ $command = append $command "--encrypt" }}{{ end }}
{{ include "kahuna.job" (dict "root" $ "name" "schedule" "hook" "post-install,post-upgrade" "command" $command) }}
{{- end }}
{{- end }}
