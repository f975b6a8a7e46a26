{{- if .Values.tls.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .Release.Name }}
spec:
  secretName: {{ include "kahuna.tlsSecret" . }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  commonName: {{ .Release.Name }}
  subject:
    organizationalUnits: [kahuna-node]
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256}
  ipAddresses: [127.0.0.1]
  dnsNames: {{ include "kahuna.dnsNames" . }}
{{- end }}
