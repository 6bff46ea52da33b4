{{- range $ordinal := .Values.stoppedServers }}
---
# Opens the data of a stopped server. Its label keeps it out of the Services.
apiVersion: v1
kind: Pod
metadata:
  {{- $labels := merge (dict "app.kubernetes.io/component" "stopped-server") $.Values.podLabels }}
  {{- include "quorate.metadata" (list $ (printf "-stopped-%d" (int $ordinal)) $labels) | nindent 2 }}
spec:
  {{- include "quorate.pod" $ | nindent 2 }}
  terminationGracePeriodSeconds: 0
  containers:
    - {{ include "quorate.container" $ | indent 6 | trim }}
      command: [sleep, infinity]
      env:
        {{- include "quorate.env" $ | nindent 8 }}
      volumeMounts:
        {{- include "quorate.volumeMounts" $ | nindent 8 }}
  volumes:
    - name: data
      persistentVolumeClaim: { claimName: data-{{ include "quorate.name" $ }}-{{ int $ordinal }} }
    {{- include "quorate.volumes" $ | nindent 4 }}
{{- end }}
