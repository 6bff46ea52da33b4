{{- include "quorate.validate" . -}}
{{- $name := include "quorate.name" . -}}
{{- $domain := include "quorate.domain" . -}}
{{- $selector := include "quorate.selector" . | fromYaml -}}
{{- $tlsSecret := include "quorate.tlsSecretName" . -}}
{{- $settings := mergeOverwrite (dict "cluster" $name "mdns" false) .Values.settings -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "quorate.metadata" (list . "" dict) | nindent 2 }}
spec:
  serviceName: {{ $name | quote }}
  # Nothing in the template depends on this number, so a change of it restarts no server.
  replicas: {{ int .Values.replicas }}
  podManagementPolicy: Parallel
  updateStrategy:
    {{- toYaml .Values.updateStrategy | nindent 4 }}
  selector:
    matchLabels:
      {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (dict) $selector .Values.podLabels .Values.commonLabels | toYaml | nindent 8 }}
      # The settings are part of the pod. In a ConfigMap, a wrong one would reach all pods at once.
      annotations:
        {{- merge (dict "quorate/settings" (toYaml $settings)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      affinity:
        {{- if not .Values.affinity.podAntiAffinity }}
        podAntiAffinity:
          {{- include "quorate.antiAffinity" . | nindent 10 }}
        {{- end }}
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - maxSkew: 1
          topologyKey: {{ .Values.zone.label | quote }}
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels:
              {{- toYaml $selector | nindent 14 }}
        {{- end }}
      containers:
        - {{ include "quorate.container" . | indent 10 | trim }}
          # A server that left the cluster comes back as a new one. Its former data is kept once.
          # If the name of the node is too long for an id, the server detects its host itself.
          command:
            - sh
            - -c
            - |
              {{- if eq .Values.zone.from "node" }}
              # The file lasts as long as the pod, so a server restarts without the Kubernetes API.
              if [ ! -e /tmp/zone ]; then
                node /etc/quorate/scripts/node-zone.mjs "$QUORATE_HOST_ID" {{ .Values.zone.label | squote }} /tmp/zone || exit
              fi
              export QUORATE_ZONE="$(cat /tmp/zone)"
              {{- end }}
              [ ${#QUORATE_HOST_ID} -le 64 ] || unset QUORATE_HOST_ID
              if [ -e /data/left ]; then
                if [ -e /data/server ]; then
                  rm -rf /data/former && mv /data/server /data/former || exit
                fi
                rm /data/left
              fi
              exec quorate start
          env:
            - name: QUORATE_ID
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: QUORATE_HOST_ID
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            {{- if eq .Values.zone.from "pod" }}
            # Kubernetes 1.35 and later copy this label from the node. Without it there is no zone.
            - name: QUORATE_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['{{ .Values.zone.label }}']
            {{- end }}
            - name: QUORATE_ADVERTISE
              value: $(QUORATE_ID).{{ $domain }}
            - name: QUORATE_ALLOW_HOST
              value: {{ include "quorate.hostNames" (list . "$(QUORATE_ID)") | quote }}
            # The first three servers create the cluster. All others join it.
            - name: QUORATE_EXPECT
              value: '3'
            - name: QUORATE_PEERS
              value: {{ $name }}-0.{{ $domain }},{{ $name }}-1.{{ $domain }},{{ $name }}-2.{{ $domain }}
            # Through a sidecar or kubectl port-forward, any client looks like an account of the pod.
            - name: QUORATE_LOCAL_ACCOUNTS
              value: {{ get $settings "local-accounts" | default "none" | toStrings | join "," | quote }}
            - name: QUORATE_DATA
              value: /data/server
            - name: QUORATE_METRICS_LISTEN
              value: '[::]:9464'
            - name: QUORATE_CONFIG
              value: /etc/quorate/settings/server.yaml
            {{- if .Values.tls.clusterAuthority }}
            - name: QUORATE_TLS
              value: 'true'
            - name: QUORATE_REQUIRE_CLIENT_CERT
              value: {{ .Values.tls.requireClientCert | quote }}
            {{- else if $tlsSecret }}
            - name: QUORATE_CERT_FILE
              value: /etc/quorate/tls/tls.crt
            - name: QUORATE_KEY_FILE
              value: /etc/quorate/tls/tls.key
            {{- if .Values.tls.requireClientCert }}
            - name: QUORATE_TRUSTED_CA_FILE
              value: /etc/quorate/tls/ca.crt
            {{- end }}
            {{- end }}
            {{- include "quorate.env" . | nindent 12 }}
          ports:
            - { name: quorate, containerPort: 5555 }
            - { name: metrics, containerPort: 9464 }
          readinessProbe:
            {{- toYaml .Values.readinessProbe | nindent 12 }}
          {{- /* A server answers no probe while it restores, which may take long. */}}
          {{- if not (hasKey $settings "restore-from") }}
          startupProbe:
            {{- toYaml .Values.startupProbe | nindent 12 }}
          livenessProbe:
            {{- toYaml .Values.livenessProbe | nindent 12 }}
          {{- end }}
          lifecycle:
            preStop:
              exec:
                command: [node, /etc/quorate/scripts/before-stop.mjs]
          volumeMounts:
            - { name: scripts, mountPath: /etc/quorate/scripts }
            - { name: settings, mountPath: /etc/quorate/settings }
            {{- if $tlsSecret }}
            - { name: tls, mountPath: /etc/quorate/tls, readOnly: true }
            {{- end }}
            {{- include "quorate.volumeMounts" . | nindent 12 }}
      volumes:
        - name: scripts
          configMap: { name: {{ $name }}-scripts }
        - name: settings
          downwardAPI:
            items:
              - path: server.yaml
                fieldRef:
                  fieldPath: metadata.annotations['quorate/settings']
        {{- with $tlsSecret }}
        - name: tls
          secret: { secretName: {{ quote . }}, defaultMode: 0440 }
        {{- end }}
        {{- include "quorate.volumes" . | nindent 8 }}
  # The volumes outlast a scale to 0 and the release. They have no labels, which could never change.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size | quote }} }
