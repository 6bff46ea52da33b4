{{- with .Values.tls.certManager.issuerRef -}}
# One certificate for all servers. Its wildcards cover those that are added later.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "quorate.metadata" (list $ "" dict) | nindent 2 }}
spec:
  secretName: {{ include "quorate.tlsSecretName" $ }}
  issuerRef:
    {{- toYaml . | nindent 4 }}
  dnsNames:
    {{- include "quorate.hostNames" (list $ "*") | splitList "," | toYaml | nindent 4 }}
  usages: [digital signature, key encipherment, server auth]
  privateKey: { rotationPolicy: Always }
{{- end }}
