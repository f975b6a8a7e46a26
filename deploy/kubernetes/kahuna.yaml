# Three nodes in the current namespace. Name your copy of the image first (docs/guides/kubernetes.md).
# This cluster has no users: every pod can read and write all keys. The chart installs a closed one.
# deploy/helm/generate writes this file from the chart.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kahuna
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: "kahuna"}
---
# Gives each node a lasting name. Founders must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: kahuna-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: "kahuna"}
  ports:
    - {name: native, port: 2073}
---
# Leads clients to the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: kahuna
spec:
  selector: {app.kubernetes.io/name: "kahuna"}
  ports:
    - {name: http, port: 8081}
    - {name: native, port: 2073}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kahuna
spec:
  serviceName: kahuna-nodes
  replicas: 3  # further pods join the first three
  # No node becomes ready alone. Updates still replace one pod at a time, and wait until it has caught up.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: "kahuna"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: "kahuna"}
    spec:
      automountServiceAccountToken: false
      # Service links would add KAHUNA_* variables, the prefix of the server's settings.
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 150
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: "kahuna"}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: "kahuna"}
      containers:
        - name: kahuna
          image: "kahuna:0.5.0"
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - server
            - --memory-mib=1024
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: DOMAIN
              value: kahuna-nodes.$(NAMESPACE).svc
            - name: KAHUNA_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: KAHUNA_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: KAHUNA_FOUNDERS
              value: kahuna-0=kahuna-0.$(DOMAIN):2073,kahuna-1=kahuna-1.$(DOMAIN):2073,kahuna-2=kahuna-2.$(DOMAIN):2073
            - name: KAHUNA_JOIN
              value: founders
            - name: KAHUNA_INSECURE
              value: "1"
            - name: KAHUNA_ADVERTISE
              value: $(KAHUNA_NAME).$(DOMAIN):2073
          ports:
            - {name: http, containerPort: 8081}
            - {name: native, containerPort: 2073}
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: HTTP}
            periodSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: HTTP}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            # A pod waits up to a minute until the others can do without it. Kubernetes stops it in any case.
            preStop:
              exec:
                command: [sh, -c, 'kahuna members can-stop "$KAHUNA_NAME" --wait 60s || true']
          resources:
            requests: {cpu: "500m", memory: 1024Mi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kahuna}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
