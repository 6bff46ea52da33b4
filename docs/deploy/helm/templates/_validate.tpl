{{/* Rejects values that do not fit together. values.schema.json checks each one alone. */}}
{{- define "quorate.validate" -}}
{{- $name := include "quorate.name" . -}}
{{/* Kubernetes adds 11 characters to it for a label, which may have 63. */}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$" $name) -}}
{{- fail (printf "%q cannot name a StatefulSet and its Service: set fullnameOverride to at most 52 of a-z, 0-9 and -, with a letter first" $name) -}}
{{- end -}}

{{- with .Values -}}
{{- if has (int .replicas) (list 1 2) -}}
{{- fail "replicas: a cluster needs 3 servers or more; use 0 to stop all of them" -}}
{{- end -}}
{{- if and .stoppedServers (ne (int .replicas) 0) -}}
{{- fail "stoppedServers: the servers still use their volumes; set replicas to 0" -}}
{{- end -}}

{{- $copied := list "topology.kubernetes.io/zone" "topology.kubernetes.io/region" -}}
{{- if and (eq .zone.from "pod") (not (has .zone.label $copied)) -}}
{{- fail (printf "zone.label: Kubernetes does not copy %s to pods; set zone.from to node" .zone.label) -}}
{{- end -}}

{{- $sources := list .tls.clusterAuthority .tls.existingSecret .tls.certManager.issuerRef | compact -}}
{{- if gt (len $sources) 1 -}}
{{- fail "tls: choose one of clusterAuthority, existingSecret and certManager.issuerRef" -}}
{{- end -}}
{{- if and .tls.requireClientCert (not $sources) -}}
{{- fail "tls.requireClientCert: also set clusterAuthority, existingSecret or certManager.issuerRef" -}}
{{- end -}}

{{/* Any other directory is read-only, or is lost together with the server. */}}
{{- $isMounted := .backup.existingClaim -}}
{{- range .extraVolumeMounts -}}
{{- $isMounted = or $isMounted (hasPrefix (print (clean .mountPath) "/") (print $.Values.backup.to "/")) -}}
{{- end -}}
{{- if hasPrefix "/" .backup.to -}}
{{- if not $isMounted -}}
{{- fail "backup.to: a directory needs a volume; set backup.existingClaim, or use extraVolumeMounts" -}}
{{- end -}}
{{- else if .backup.existingClaim -}}
{{- fail "backup.existingClaim: set backup.to to the directory for it, such as /backup" -}}
{{- end -}}

{{/* Any server may be the one that restores, and the others ask only the first three. */}}
{{- if and (hasKey .settings "restore-from") (gt (int .replicas) 3) -}}
{{- fail "settings.restore-from: restore with replicas set to 3, then remove it and add the others" -}}
{{- end -}}

{{- if not (or .serviceAccount.create .serviceAccount.name) -}}
{{- fail "serviceAccount.name: name your account, or set serviceAccount.create to true" -}}
{{- end -}}
{{- if and .serviceAccount.annotations (not .serviceAccount.create) -}}
{{- fail "serviceAccount.annotations: the chart does not create this account; annotate it yourself" -}}
{{- end -}}

{{/* The environment of the pod would silently win over these, or they would break its scripts. */}}
{{- $instead := dict "zone" "zone" "allow-host" "extraHostNames" "secret-file" "secret" -}}
{{- range list "tls" "cert-file" "key-file" "require-client-cert" -}}
{{- $_ := set $instead . "tls" -}}
{{- end -}}
{{- range list "backup-to" "backup-every" "backup-retention" "backup-key-file" -}}
{{- $_ := set $instead . "backup" -}}
{{- end -}}
{{- $fixed := list "id" "host-id" "listen" "advertise" "peers" "expect" "leader" "data" "metrics-listen" -}}
{{- range $setting, $_ := .settings -}}
{{- if hasKey $instead $setting -}}
{{- fail (printf "settings.%s: use the value %s instead" $setting (get $instead $setting)) -}}
{{- else if has $setting $fixed -}}
{{- fail (printf "settings.%s: the chart decides this for each pod; remove it" $setting) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}
