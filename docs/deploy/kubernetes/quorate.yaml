# It gives each server a name, and clients the addresses of all.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels: { app: quorate }
spec:
  clusterIP: None
  # Servers have to find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: quorate }
  ports:
    - { name: quorate, port: 5555 }
    - { name: metrics, port: 9464 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorate }
---
# A server that stops asks whether the set was scaled down: see before-stop.mjs.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [quorate]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: quorate
subjects:
  - kind: ServiceAccount
    name: quorate
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  serviceName: quorate
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: quorate }
  template:
    metadata:
      labels: { app: quorate }
    spec:
      serviceAccountName: quorate
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # Not a second constraint below, because that would not apply to nodes without a zone.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: quorate }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: quorate }
      containers:
        - name: quorate
          image: quorate
          # A server that left the cluster comes back as a new one. Its former data is kept once.
          # One that before-stop.mjs has drained undoes that as soon as the cluster has a leader.
          command:
            - sh
            - -c
            - |
              if [ -e /data/left ]; then
                rm -rf /data/former && mv /data/server /data/former && rm /data/left
              fi
              if [ -e /data/drained ]; then
                (until quorate members undrain "$QUORATE_ID"; do sleep 1; done; rm /data/drained) &
              fi
              exec quorate start
          env:
            - name: QUORATE_ID
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # Kubernetes 1.35 and later copy this label from the node. Without it there is no zone.
            - name: QUORATE_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: QUORATE_ADVERTISE
              value: $(QUORATE_ID).quorate
            # The first three servers create the cluster. All others join it.
            - name: QUORATE_EXPECT
              value: '3'
            - name: QUORATE_PEERS
              value: quorate-0.quorate,quorate-1.quorate,quorate-2.quorate
            - name: QUORATE_DATA
              value: /data/server
            - name: QUORATE_SECRET_FILE
              value: /etc/quorate/secret/secret.key
            - name: QUORATE_METRICS_LISTEN
              value: 0.0.0.0:9464
          ports:
            - { name: quorate, containerPort: 5555 }
            - { name: metrics, containerPort: 9464 }
          # Also ready while it waits for others to create the cluster, so pods can start one by one.
          # Not ready while it is drained, so the disruption budget counts it.
          readinessProbe:
            httpGet: { path: /ready, port: metrics }
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop:
              exec:
                command: [node, /etc/quorate/scripts/before-stop.mjs]
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            # The server derives its buffers from this. What it leaves is a cache for the store.
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secret, mountPath: /etc/quorate/secret, readOnly: true }
            - { name: scripts, mountPath: /etc/quorate/scripts }
      volumes:
        - name: secret
          secret: { secretName: quorate, defaultMode: 0440 }
        - name: scripts
          configMap: { name: quorate-scripts }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # The data may take a third of it.
          requests: { storage: 10Gi }
