# Generated from helm/holdfast by `make manifests`. DO NOT EDIT.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
  labels:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: holdfast
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/version: 0.1.0
spec:
  replicas: 3
  serviceName: holdfast-headless
  podManagementPolicy: Parallel
  minReadySeconds: 10
  updateStrategy:
    # Always set the partition, even to 0. Without it, a rollback can loop forever: Kubernetes
    # recreates a pod from the wrong revision and then deletes it again.
    rollingUpdate:
      partition: 0
    type: RollingUpdate
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
      app.kubernetes.io/instance: holdfast
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: holdfast
        app.kubernetes.io/name: holdfast
    spec:
      serviceAccountName: holdfast
      # Nodes do not use the Kubernetes API. Service links would add HOLDFAST_* variables that could
      # collide with the node's configuration.
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 55
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app.kubernetes.io/component: node
              app.kubernetes.io/instance: holdfast
              app.kubernetes.io/name: holdfast
          maxSkew: 1
          nodeTaintsPolicy: Honor
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
        - labelSelector:
            matchLabels:
              app.kubernetes.io/component: node
              app.kubernetes.io/instance: holdfast
              app.kubernetes.io/name: holdfast
          maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
      containers:
        - name: holdfast
          image: ghcr.io/holdfast-dev/holdfast:0.1.0
          imagePullPolicy: IfNotPresent
          args:
            - serve
          env:
            - name: HOLDFAST_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: HOLDFAST_ADVERTISE
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: HOLDFAST_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # Read from a ConfigMap, so that changing replicas does not restart every node.
            - name: HOLDFAST_BOOTSTRAP_EXPECT
              valueFrom:
                configMapKeyRef:
                  name: holdfast
                  key: bootstrap-expect
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: HOLDFAST_PUBLIC_HOST
              value: "holdfast.$(POD_NAMESPACE),*.holdfast-headless,*.holdfast-headless.$(POD_NAMESPACE)"
            - name: HOLDFAST_DATA
              value: /data
            - name: HOLDFAST_HTTP
              value: ":8080"
            - name: HOLDFAST_ADMIN
              value: ":8081"
            - name: HOLDFAST_PEER_ADDR
              value: ":7000"
            - name: HOLDFAST_GOSSIP
              value: ":7946"
            - name: HOLDFAST_JOIN
              value: holdfast-headless:7946
            - name: HOLDFAST_CLUSTER_KEY_FILE
              value: /etc/holdfast/secret/cluster.key
            - name: HOLDFAST_ADMIN_TOKEN_FILE
              value: /etc/holdfast/admin/admin.token
            - name: HOLDFAST_STOP_TIMEOUT
              value: 20s
            - name: HOLDFAST_CLOSE_SPREAD
              value: 5s
            - name: HOLDFAST_GRACE_PERIOD
              value: "10m"
            - name: HOLDFAST_LOG_FORMAT
              value: "json"
            - name: HOLDFAST_LOG_LEVEL
              value: "info"
            - name: HOLDFAST_MAX_MEMORY_BYTES
              value: "1073741824"
            - name: HOLDFAST_AUDIT_LOG
              value: "-"
            - name: HOLDFAST_AUTH
              value: "none"
          ports:
            - name: http
              containerPort: 8080
            - name: admin
              containerPort: 8081
            - name: peer
              containerPort: 7000
            - name: gossip
              containerPort: 7946
            - name: gossip-udp
              containerPort: 7946
              protocol: UDP
          startupProbe:
            httpGet:
              path: /startupz
              port: admin
            failureThreshold: 900
            periodSeconds: 2
            timeoutSeconds: 2
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
            failureThreshold: 3
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet:
              path: /livez
              port: admin
            failureThreshold: 6
            periodSeconds: 10
            timeoutSeconds: 5
          lifecycle:
            preStop:
              sleep:
                seconds: 5
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: data
              mountPath: /data
            - name: secret
              mountPath: /etc/holdfast/secret
              readOnly: true
            - name: admin
              mountPath: /etc/holdfast/admin
              readOnly: true
      volumes:
        - name: secret
          secret:
            secretName: holdfast-secret
            defaultMode: 0440
            items:
              - key: cluster.key
                path: cluster.key
        - name: admin
          secret:
            defaultMode: 288
            items:
            - key: admin.token
              path: admin.token
            secretName: holdfast-secret
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/name: holdfast
          app.kubernetes.io/instance: holdfast
          app.kubernetes.io/component: node
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
