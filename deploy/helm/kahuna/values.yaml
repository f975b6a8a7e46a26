# docs/guides/kubernetes.md explains the tasks. The release's name is that of the Service and of the pods.

image: kahuna:0.5.0
imagePullSecrets: []

# 1 to 25. The first three pods found the cluster. Lowering it removes the last members first.
replicas: 3

memoryMib: 1024  # --memory-mib, and the pod's request for memory
cpu: 500m
storage:
  size: 10Gi
  className: ""  # empty: the default class

# The native port 2073 and the HTTP port 8081 are always open.
ports:
  redis: false  # 6379
  etcd: false   # 2379

# true: TLS and users are off unless the values below name their Secrets. Without users, every pod can use all keys.
insecure: false

# Peers of a NetworkPolicy that may connect besides the pods of this namespace, such as
# [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}].
# With insecure or users.rootPasswordSecret, an empty list means no policy.
clients: []

tls:
  # A Secret with tls.crt, tls.key and ca.crt, which all pods share. Empty: a Job creates RELEASE-tls.
  secretName: ""
  # Or an issuer of cert-manager that fills in ca.crt, such as {name: my-ca, kind: ClusterIssuer}.
  issuerRef: {}
  # While a running cluster turns TLS on: the ports also take plain connections.
  optional: false

users:
  # A Secret whose key `password` is the password of root. Users need TLS. Empty: a Job creates RELEASE-root.
  rootPasswordSecret: ""

zones:
  # DoNotSchedule insists on an even spread, and needs the label topology.kubernetes.io/zone on the nodes.
  whenUnsatisfiable: ScheduleAnyway

backups:
  target: ""  # s3://BUCKET/PREFIX; empty: the chart leaves the schedule alone
  every: 1h
  keep: 7d
  credentialsSecret: ""  # a Secret with the AWS_* variables
  keySecret: ""          # a Secret whose key `key` encrypts the backups

restore:
  from: ""  # s3://BUCKET/PREFIX; the first pod restores the newest backup if its volume is empty
  args: []  # such as [--backup, ID]

# Both need the Prometheus Operator.
monitoring:
  podMonitor: false
  tokenSecret: ""  # with users: a Secret whose key `token` is a token of any user
  alerts: false
  labels: {}       # by which your Prometheus selects the two objects

extraArgs: []  # of `kahuna server`
nodeSelector: {kubernetes.io/os: linux}
tolerations: []
# On OpenShift, set fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
