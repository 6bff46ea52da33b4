{{- with .Values.monitoring }}
{{- if .podMonitor.enabled }}
{{- $byPod := dict "action" "replace" "sourceLabels" (list "__meta_kubernetes_pod_name") "targetLabel" "instance" }}
{{- $endpoint := merge (dict "port" "metrics") .podMonitor.endpoint }}
{{- $_ := set $endpoint "relabelings" (prepend ($endpoint.relabelings | default list) $byPod) }}
---
# Its job is NAMESPACE/NAME, so each cluster has its own, as the rules and the dashboard expect.
# An instance is named after its pod, because the address changes with each restart.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "quorate.metadata" (list $ "" .podMonitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "quorate.selector" $ | nindent 6 }}
  podMetricsEndpoints:
    {{- list $endpoint | toYaml | nindent 4 }}
{{- end }}
{{- if .prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "quorate.metadata" (list $ "" .prometheusRule.labels) | nindent 2 }}
spec:
  {{- $.Files.Get "monitoring/alerts.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- if .dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quorate.metadata" (list $ "-dashboard" .dashboard.labels) | nindent 2 }}
data:
  quorate.json: |
    {{- $.Files.Get "monitoring/dashboard.json" | trim | nindent 4 }}
{{- end }}
{{- end }}
