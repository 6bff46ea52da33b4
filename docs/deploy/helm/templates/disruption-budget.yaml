{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "quorate.metadata" (list . "" dict) | nindent 2 }}
spec:
  # Also with five servers: if their zones are uneven, only three of them vote.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "quorate.selector" . | nindent 6 }}
{{- end }}
