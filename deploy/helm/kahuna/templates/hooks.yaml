{{- /* A Job makes the password and the keys, because the output of `helm template` is often committed. */}}
{{- with $kinds := include "kahuna.ownSecrets" . | fromJsonArray }}
{{- $secrets := dict "apiGroups" (list "") "resources" (list "secrets") }}
{{- $own := list (print $.Release.Name "-tls") (print $.Release.Name "-root") }}
{{- $names := print "DNS:" (include "kahuna.dnsNames" $ | fromJsonArray | join ",DNS:") }}
{{ include "kahuna.script" (dict "root" $ "name" "secrets" "hook" "pre-install,pre-upgrade" "weight" -1
    "arguments" (concat (list (include "kahuna.openRefusal" $) $names) $kinds)
    "rules" (list (merge (dict "verbs" (list "create")) $secrets) (merge (dict "verbs" (list "get") "resourceNames" $own) $secrets))) }}
{{- end }}
---
{{- /* Every revision has this Job, because a rollback runs the hooks of its target, and `helm template` sees no cluster. */}}
{{ include "kahuna.script" (dict "root" . "name" "scale-down" "hook" "pre-upgrade,pre-rollback"
    "arguments" (list (toString .Values.replicas))) }}
---
{{- with .Values.backups }}
{{- if .target }}
{{- $command := list "kahuna" "backup" "schedule" .target "--every" (toString .every) "--keep" (toString .keep) "--timeout" "10m" }}
{{- if .keySecret }}{{ $command = append $command "--encrypt" }}{{ end }}
{{ include "kahuna.job" (dict "root" $ "name" "schedule" "hook" "post-install,post-upgrade" "command" $command) }}
{{- end }}
{{- end }}
