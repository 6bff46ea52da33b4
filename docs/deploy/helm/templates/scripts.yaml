apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quorate.metadata" (list . "-scripts" dict) | nindent 2 }}
data:
  {{- (.Files.Glob "scripts/*").AsConfig | nindent 2 }}
