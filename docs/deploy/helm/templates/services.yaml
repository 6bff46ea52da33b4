# It gives each server a name, and clients the addresses of all.
apiVersion: v1
kind: Service
metadata:
  {{- include "quorate.metadata" (list . "" dict) | nindent 2 }}
spec:
  clusterIP: None
  # Servers have to find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: quorate, port: 5555 }
    - { name: metrics, port: 9464 }
---
# One address for clients. It leaves out servers that are drained or have no leader.
apiVersion: v1
kind: Service
metadata:
  {{- include "quorate.metadata" (list . "-client" dict) | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "quorate.selector" . | nindent 4 }}
  ports:
    - { name: quorate, port: {{ int .Values.service.port }}, targetPort: quorate }
