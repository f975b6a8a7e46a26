{{- $tls := include "kahuna.tlsSecret" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty $tls) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}  # further pods join the first three
  # No node becomes ready alone. Updates still replace one pod at a time, and wait until it has caught up.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{ include "kahuna.selector" . }}
  template:
    metadata:
      labels: {{ include "kahuna.selector" . }}
    spec:
      automountServiceAccountToken: false
      {{- include "kahuna.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 150
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
          labelSelector:
            matchLabels: {{ include "kahuna.selector" . }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "kahuna.selector" . }}
      {{- if .Values.restore.from }}
      initContainers:
        - name: restore
          {{- include "kahuna.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - '[ "$KAHUNA_NAME" != {{ .Release.Name }}-0 ] || exec kahuna restore --name "$KAHUNA_NAME" --if-empty "$@"'
            - restore
            - {{ .Values.restore.from | quote }}
            {{- if .Values.backups.keySecret }}
            - --key-file=/etc/kahuna/backup/key
            {{- end }}
            {{- range .Values.restore.args }}
            - {{ quote . }}
            {{- end }}
          env: {{- include "kahuna.nodeEnv" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kahuna}
            {{- with include "kahuna.mounts" . }}{{ trim . | nindent 12 }}{{ end }}
      {{- end }}
      containers:
        - name: kahuna
          {{- include "kahuna.container" . | nindent 10 }}
          args:
            - server
            - --memory-mib={{ int .Values.memoryMib }}
            {{- if .Values.ports.redis }}
            - --redis=[::]:6379
            {{- end }}
            {{- if .Values.ports.etcd }}
            - --etcd=[::]:2379
            {{- end }}
            {{- if $tls }}
            - --tls-cert=/etc/kahuna/tls/tls.crt
            - --tls-key=/etc/kahuna/tls/tls.key
            - --tls-shared-cert
            {{- end }}
            {{- if .Values.tls.optional }}
            - --tls-optional
            {{- end }}
            {{- if include "kahuna.rootSecret" . }}
            - --root-password-file=/etc/kahuna/root/password
            {{- end }}
            {{- if .Values.backups.keySecret }}
            - --backup-key-file=/etc/kahuna/backup/key
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env: {{- include "kahuna.nodeEnv" . | nindent 12 }}
          ports:
            {{- range $name, $port := include "kahuna.ports" . | fromYaml }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            # A pod waits up to a minute until the others can do without it. Kubernetes stops it in any case.
            preStop:
              exec:
                command: [sh, -c, 'kahuna members can-stop "$KAHUNA_NAME" --wait 60s || true']
          resources:
            requests: {cpu: {{ .Values.cpu | quote }}, memory: {{ int .Values.memoryMib }}Mi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kahuna}
            {{- with include "kahuna.mounts" . }}{{ trim . | nindent 12 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
