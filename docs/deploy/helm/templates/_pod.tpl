{{/* What the pod of a server and that of a stopped server have in common. */}}
{{- define "quorate.pod" -}}
serviceAccountName: {{ include "quorate.serviceAccountName" . | quote }}
# Kubernetes would add variables such as QUORATE_CLIENT_PORT, which look like settings.
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- define "quorate.container" -}}
{{- $image := .Values.image -}}
{{- $repository := required "image.repository: build the image from Quorate's Dockerfile, push it, and name it here" $image.repository -}}
name: quorate
{{- if $image.digest }}
image: {{ print $repository "@" $image.digest | quote }}
{{- else }}
image: {{ print $repository ":" ($image.tag | default .Chart.AppVersion) | quote }}
{{- end }}
imagePullPolicy: {{ $image.pullPolicy }}
resources:
  {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- with .Values.backup.s3.existingSecret }}
envFrom:
  - secretRef: { name: {{ quote . }} }
{{- end }}
{{- end }}

{{- define "quorate.env" -}}
- name: QUORATE_SECRET_FILE
  value: /etc/quorate/secret/secret.key
{{- with .Values.backup }}
{{- $variables := dict "AWS_REGION" .s3.region "AWS_ENDPOINT_URL" .s3.endpoint }}
{{- if .to }}
{{- $_ := set $variables "QUORATE_BACKUP_TO" .to }}
{{- $_ := set $variables "QUORATE_BACKUP_EVERY" .every }}
{{- $_ := set $variables "QUORATE_BACKUP_RETENTION" .retention }}
{{- end }}
{{- if .encryption.existingSecret }}
{{- $_ := set $variables "QUORATE_BACKUP_KEY_FILE" "/etc/quorate/backup/backup.key" }}
{{- end }}
{{- range $name, $value := $variables }}
{{- if $value }}
- name: {{ $name }}
  value: {{ quote $value }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "quorate.volumeMounts" -}}
- { name: data, mountPath: /data }
- { name: tmp, mountPath: /tmp }
- { name: secret, mountPath: /etc/quorate/secret, readOnly: true }
{{- if .Values.backup.existingClaim }}
- { name: backup, mountPath: {{ quote .Values.backup.to }} }
{{- end }}
{{- if .Values.backup.encryption.existingSecret }}
- { name: backup-key, mountPath: /etc/quorate/backup, readOnly: true }
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "quorate.volumes" -}}
- name: tmp
  emptyDir: {}
- name: secret
  secret:
    secretName: {{ include "quorate.secretName" . | quote }}
    items: [{ key: {{ .Values.secret.key | quote }}, path: secret.key }]
    defaultMode: 0440
{{- with .Values.backup.existingClaim }}
- name: backup
  persistentVolumeClaim: { claimName: {{ quote . }} }
{{- end }}
{{- with .Values.backup.encryption.existingSecret }}
- name: backup-key
  secret:
    secretName: {{ quote . }}
    items: [{ key: {{ quote $.Values.backup.encryption.key }}, path: backup.key }]
    defaultMode: 0440
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Not a second spread constraint, because that would not apply to nodes without a zone. */}}
{{- define "quorate.antiAffinity" -}}
{{- $selector := dict "matchLabels" (include "quorate.selector" . | fromYaml) -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector -}}
{{- if eq .Values.spread.nodes "required" -}}
requiredDuringSchedulingIgnoredDuringExecution:
  - {{ toYaml $term | indent 4 | trim }}
{{- else -}}
preferredDuringSchedulingIgnoredDuringExecution:
  - weight: 100
    podAffinityTerm:
      {{- toYaml $term | nindent 6 }}
{{- end }}
{{- end }}
