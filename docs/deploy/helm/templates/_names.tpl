{{/* The name of the StatefulSet, of its headless Service and of the cluster. */}}
{{- define "quorate.name" -}}
{{- $suffix := ternary "" "-quorate" (contains "quorate" .Release.Name) -}}
{{- .Values.fullnameOverride | default (print .Release.Name $suffix) -}}
{{- end }}

{{- define "quorate.secretName" -}}
{{- .Values.secret.existingSecret | default (include "quorate.name" .) -}}
{{- end }}

{{- define "quorate.serviceAccountName" -}}
{{- .Values.serviceAccount.name | default (include "quorate.name" .) -}}
{{- end }}

{{/* The Secret with the certificate of the servers; empty: there is none. */}}
{{- define "quorate.tlsSecretName" -}}
{{- if .Values.tls.certManager.issuerRef -}}
{{- include "quorate.name" . }}-tls
{{- else -}}
{{- .Values.tls.existingSecret -}}
{{- end -}}
{{- end }}

{{/* What follows the name of a pod in its address. It resolves in every namespace. */}}
{{- define "quorate.domain" -}}
{{- include "quorate.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* All names by which clients reach a pod, with commas. Takes the root and the pod's name. */}}
{{- define "quorate.hostNames" -}}
{{- $root := first . -}}
{{- $name := include "quorate.name" $root -}}
{{- $namespace := print "." $root.Release.Namespace -}}
{{- $full := print $namespace ".svc." $root.Values.clusterDomain -}}
{{- $names := list -}}
{{- range $host := list (print (last .) "." $name) $name (print $name "-client") -}}
{{- range list "" $namespace (print $namespace ".svc") $full -}}
{{- $names = append $names (print $host .) -}}
{{- end -}}
{{- end -}}
{{- concat $names $root.Values.extraHostNames | join "," -}}
{{- end }}

{{/* The labels that select the servers. Kubernetes cannot change them for a StatefulSet. */}}
{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: server
{{- end }}

{{/* The labels of an object. Takes the root, and labels that win over the usual ones. */}}
{{- define "quorate.labels" -}}
{{- $root := first . -}}
{{- $labels := include "quorate.selector" $root | fromYaml -}}
{{- $_ := set $labels "app.kubernetes.io/managed-by" $root.Release.Service -}}
{{- $_ := set $labels "helm.sh/chart" (print "quorate-" $root.Chart.Version | replace "+" "_") -}}
{{- merge (dict) (last .) $labels $root.Values.commonLabels | toYaml -}}
{{- end }}

{{/* The metadata of an object. Takes the root, what follows the name, and its own labels. */}}
{{- define "quorate.metadata" -}}
{{- $root := first . -}}
name: {{ print (include "quorate.name" $root) (index . 1) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "quorate.labels" (list $root (last .)) | nindent 2 }}
{{- end }}
