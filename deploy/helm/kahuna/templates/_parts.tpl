{{- define "kahuna.selector" -}}
{app.kubernetes.io/name: {{ .Release.Name | quote }}}
{{- end }}

{{/* Empty without TLS. */}}
{{- define "kahuna.tlsSecret" -}}
{{ .Values.tls.secretName | default (ternary (print .Release.Name "-tls") "" (or (not .Values.insecure) (not (empty .Values.tls.issuerRef)))) }}
{{- end }}

{{/* Empty without users. */}}
{{- define "kahuna.rootSecret" -}}
{{ .Values.users.rootPasswordSecret | default (ternary (print .Release.Name "-root") "" (not .Values.insecure)) }}
{{- end }}

{{/* The kinds of the Secrets that a Job creates, as a list in JSON. */}}
{{- define "kahuna.ownSecrets" -}}
{{- $kinds := list }}
{{- if not (or .Values.insecure .Values.tls.secretName .Values.tls.issuerRef) }}{{ $kinds = append $kinds "tls" }}{{ end }}
{{- if not (or .Values.insecure .Values.users.rootPasswordSecret) }}{{ $kinds = append $kinds "root" }}{{ end }}
{{- toJson $kinds }}
{{- end }}

{{- define "kahuna.openRefusal" -}}
this cluster runs without the Secrets of TLS and users, and new ones would lock its clients out. Nothing was changed. Upgrade with --set insecure=true to keep it open, and then close it by the steps in docs/guides/kubernetes.md
{{- end }}

{{/* The names in the pods' certificate, as a list in JSON. */}}
{{- define "kahuna.dnsNames" -}}
{{- $service := print .Release.Name "." .Release.Namespace }}
{{- toJson (list "localhost" .Release.Name $service (print $service ".svc") (print $service ".svc.cluster.local")
    (printf "*.%s-nodes.%s.svc" .Release.Name .Release.Namespace)) }}
{{- end }}

{{- define "kahuna.check" -}}
{{- $tls := include "kahuna.tlsSecret" . }}
{{- $root := include "kahuna.rootSecret" . }}
{{- /* The Job refuses this too, for tools that render without a cluster. */}}
{{- range include "kahuna.ownSecrets" . | fromJsonArray }}
{{- if and (lookup "apps/v1" "StatefulSet" $.Release.Namespace $.Release.Name) (not (lookup "v1" "Secret" $.Release.Namespace (print $.Release.Name "-" .))) }}
{{- fail (include "kahuna.openRefusal" $) }}
{{- end }}
{{- end }}
{{- if or (lt (int .Values.replicas) 1) (gt (int .Values.replicas) 25) }}{{ fail "replicas must be 1 to 25" }}{{ end }}
{{- if and $root (or (not $tls) .Values.tls.optional) }}
{{- fail "users need TLS: set tls.secretName or tls.issuerRef, and tls.optional=false; insecure=true runs without users" }}
{{- end }}
{{- if and .Values.tls.optional (not $tls) }}{{ fail "tls.optional needs tls.secretName or tls.issuerRef" }}{{ end }}
{{- if and $root .Values.monitoring.podMonitor (not .Values.monitoring.tokenSecret) }}
{{- fail "with users, monitoring.podMonitor needs monitoring.tokenSecret" }}
{{- end }}
{{- range list .Values.backups.target .Values.restore.from }}
{{- if and . (not (hasPrefix "s3://" .)) }}{{ fail "backups.target and restore.from are s3://BUCKET/PREFIX" }}{{ end }}
{{- end }}
{{- end }}

{{- define "kahuna.ports" -}}
{{- $ports := dict "native" 2073 "http" 8081 }}
{{- if .Values.ports.redis }}{{ $_ := set $ports "redis" 6379 }}{{ end }}
{{- if .Values.ports.etcd }}{{ $_ := set $ports "etcd" 2379 }}{{ end }}
{{- toYaml $ports }}
{{- end }}

{{/* With these, `kahuna` in a pod calls the cluster as root. */}}
{{- define "kahuna.clientEnv" -}}
- name: NAMESPACE
  valueFrom:
    fieldRef: {fieldPath: metadata.namespace}
- name: DOMAIN
  value: {{ .Release.Name }}-nodes.$(NAMESPACE).svc
{{- if include "kahuna.tlsSecret" . }}
- {name: KAHUNA_TLS_CA, value: /etc/kahuna/tls/ca.crt}
{{- end }}
{{- if include "kahuna.rootSecret" . }}
- {name: KAHUNA_USER, value: root}
- {name: KAHUNA_PASSWORD_FILE, value: /etc/kahuna/root/password}
{{- end }}
{{- end }}

{{- define "kahuna.nodeEnv" -}}
{{- $founders := list }}
{{- range until (int (min 3 .Values.replicas)) }}
{{- $founders = append $founders (printf "%s-%d=%s-%d.$(DOMAIN):2073" $.Release.Name . $.Release.Name .) }}
{{- end -}}
{{ include "kahuna.clientEnv" . }}
- name: KAHUNA_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
- name: KAHUNA_ZONE
  valueFrom:
    fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
- name: KAHUNA_FOUNDERS
  value: {{ join "," $founders }}
- name: KAHUNA_JOIN
  value: founders
{{- if not (include "kahuna.rootSecret" .) }}
- name: KAHUNA_INSECURE
  value: "1"
{{- end }}
- name: KAHUNA_ADVERTISE
  value: $(KAHUNA_NAME).$(DOMAIN):2073
{{- if include "kahuna.tlsSecret" . }}
- name: KAHUNA_ENDPOINTS
  value: $(KAHUNA_ADVERTISE)
{{- end }}
{{- end }}

{{/* The Secrets, by their folders in /etc/kahuna. */}}
{{- define "kahuna.secrets" -}}
{{- $all := dict "tls" (include "kahuna.tlsSecret" .) "root" (include "kahuna.rootSecret" .) "backup" .Values.backups.keySecret }}
{{- range $name, $secret := $all }}{{ if $secret }}
{{ $name }}: {{ $secret | quote }}
{{- end }}{{ end }}
{{- end }}

{{- define "kahuna.mounts" -}}
{{- range $name, $_ := include "kahuna.secrets" . | fromYaml }}
- {name: {{ $name }}, mountPath: /etc/kahuna/{{ $name }}, readOnly: true}
{{- end }}
{{- end }}

{{- define "kahuna.pod" -}}
# Service links would add KAHUNA_* variables, the prefix of the server's settings.
enableServiceLinks: false
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with include "kahuna.secrets" . | fromYaml }}
volumes:
{{- range $name, $secret := . }}
  - {name: {{ $name }}, secret: {secretName: {{ $secret | quote }}{{ if $.isEarly }}, optional: true{{ end }}}}
{{- end }}
{{- end }}
{{- end }}

{{- define "kahuna.container" -}}
image: {{ .Values.image | quote }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- with .Values.backups.credentialsSecret }}
envFrom:
  - secretRef: {name: {{ . | quote }}{{ if $.isEarly }}, optional: true{{ end }}}
{{- end }}
{{- end }}

{{/* A hook that runs one of the scripts in files/, with a service account that exists while the hooks run.
It takes a dict of root, name, hook, weight, the script's arguments after the release's name, and further rules. */}}
{{- define "kahuna.script" -}}
{{- $release := .root.Release }}
{{- $account := print $release.Name "-" .name }}
{{- $metadata := dict "name" $account "annotations" (dict "helm.sh/hook" .hook "helm.sh/hook-weight" "-2"
    "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded") -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{ toJson $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ toJson $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $release.Name | quote }}], verbs: [get]}
  {{- range .rules }}
  - {{ toJson . }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account }}, namespace: {{ $release.Namespace | quote }}}
---
{{- $script := print (.root.Files.Get "files/api.sh") (.root.Files.Get (printf "files/%s.sh" .name)) }}
{{ include "kahuna.job" (dict "root" .root "name" .name "hook" .hook "weight" .weight "account" $account
    "command" (concat (list "sh" "-c" $script .name $release.Name) .arguments)) }}
{{- end }}

{{/* A hook that runs `command` as a client. It takes a dict of root, name, hook, command, and perhaps weight and account.
A hook before an upgrade must start although the Secrets of that upgrade do not exist yet. */}}
{{- define "kahuna.job" -}}
{{- $root := dict "Values" .root.Values "Release" .root.Release "isEarly" (hasPrefix "pre-" .hook) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $root.Release.Name }}-{{ .name }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-weight: {{ .weight | default 0 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 4
  template:
    spec:
      restartPolicy: Never
      {{- if .account }}
      serviceAccountName: {{ .account }}
      {{- else }}
      automountServiceAccountToken: false
      {{- end }}
      {{- include "kahuna.pod" $root | nindent 6 }}
      containers:
        - name: {{ .name }}
          {{- include "kahuna.container" $root | nindent 10 }}
          command: {{ toJson .command }}
          env:
            {{- include "kahuna.clientEnv" $root | nindent 12 }}
            - name: KAHUNA_ENDPOINTS
              value: {{ $root.Release.Name }}-0.$(DOMAIN):2073
          {{- with include "kahuna.mounts" $root }}
          volumeMounts: {{- trim . | nindent 12 }}
          {{- end }}
{{- end }}
