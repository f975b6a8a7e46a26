{{- /* Every revision has this Job, because a rollback runs the hooks of its target, and `helm template` sees no cluster. */}}
{{- $account := print .Release.Name "-scale-down" }}
{{- $hook := "pre-upgrade,pre-rollback" }}
{{- $metadata := dict "name" $account "annotations" (dict "helm.sh/hook" $hook "helm.sh/hook-weight" "-1"
    "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") }}
apiVersion: v1
kind: ServiceAccount
metadata: {{ toJson $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ toJson $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ .Release.Name | quote }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace | quote }}}
---
{{- $script := .Files.Get "files/scale-down.sh" }}
{{ include "kahuna.job" (dict "root" . "name" "scale-down" "hook" $hook "account" $account
    "command" (list "sh" "-c" $script "scale-down" .Release.Name (toString .Values.replicas))) }}
---
{{- with .Values.backups }}
{{- if .target }}
{{- $command := list "kahuna" "backup" "schedule" .target "--every" (toString .every) "--keep" (toString .keep) "--timeout" "10m" }}
{{- if .keySecret }}{{ $command = append $command "--encrypt" }}{{ end }}
{{ include "kahuna.job" (dict "root" $ "name" "schedule" "hook" "post-install,post-upgrade" "command" $command) }}
{{- end }}
{{- end }}
