# Generated from the Helm chart by deploy/helm/generate.sh. See docs/operators/deployment.md.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "nats"
  labels:
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: nats
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: nats }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: amqp-gateway }
      ports:
        - { port: 4222 }
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: nats }
      ports:
        - { port: 6222 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "nats"
  labels:
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: nats
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: nats }
---
apiVersion: v1
kind: Service
metadata:
  name: "nats"
  labels:
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: nats
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: nats }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "nats"
  labels:
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: nats
spec:
  serviceName: nats
  replicas: 3
  # No server is ready without a majority.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: { app.kubernetes.io/name: nats }
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: amqp
        app.kubernetes.io/name: nats
      annotations:
        checksum/config: d62e7a7ed8365b8c6f31a067176830e59731ec2a8a851449ac4f9160e70cfbc4
    spec:
      automountServiceAccountToken: false
      # A service named amqp or nats would set variables that look like settings.
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      # The 30 seconds of lame duck mode, and about 12 for each 1,000 queues.
      terminationGracePeriodSeconds: 90
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/name: nats
            topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: nats }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: nats }
      containers:
        - name: nats
          image: "nats:2.15.4"
          workingDir: /etc/amqp
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command: [/nats-server, --config, nats.conf, --http_port, "8222"]
          env:
            - { name: SERVER_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: STORE_DIR, value: /data }
            - { name: CLUSTER_LISTEN, value: '"0.0.0.0:6222"' }
            - name: ROUTES
              value: '["nats://nats-0.nats:6222", "nats://nats-1.nats:6222", "nats://nats-2.nats:6222"]'
          # Ready once its copies are current, so that a rollout waits for each server.
          readinessProbe:
            httpGet: { path: /healthz, port: 8222 }
            timeoutSeconds: 5
          lifecycle:
            # Lame duck mode, in which the server ignores the SIGTERM that follows.
            preStop:
              exec: { command: [/nats-server, --signal, ldm=1] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/amqp/nats.conf, subPath: nats.conf }
            - { name: secrets, mountPath: /etc/amqp/secrets, readOnly: true }
      volumes:
        - { name: config, configMap: { name: nats } }
        - name: secrets
          projected:
            sources:
              - secret:
                  name: "nats"
                  items:
                    - { key: nats.pem, path: nats.pem }
                    - { key: nats.key, path: nats.key }
                    - { key: login.pem, path: login.pem }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 60Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "amqp-gateway"
  labels:
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: amqp-gateway
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: amqp-gateway }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "amqp-gateway"
  labels:
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: amqp-gateway
spec:
  replicas: 2
  selector:
    matchLabels: { app.kubernetes.io/name: amqp-gateway }
  # A new gateway is ready before an old one stops.
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: amqp
        app.kubernetes.io/name: amqp-gateway
      annotations:
        amqp-format: "12"
        checksum/config: 806d166f521bee9da5cd358159372891e8fe6f853113940749db7edc4cd27e22
        prometheus.io/port: "15692"
        prometheus.io/scrape: "true"
    spec:
      automountServiceAccountToken: false
      # A service named amqp or nats would set variables that look like settings.
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      # preStop, the gateway's own 25 seconds, and some.
      terminationGracePeriodSeconds: 40
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: amqp-gateway }
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: amqp-gateway }
      containers:
        - name: gateway
          image: "amqp-gateway:latest"
          workingDir: /etc/amqp
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          env:
            - { name: AMQP_CONFIG, value: gateway.toml }
            - { name: NATS_URL, value: "tls://nats-0.nats:4222,tls://nats-1.nats:4222,tls://nats-2.nats:4222" }
          ports:
            - { name: amqps, containerPort: 5671 }
            - { name: management, containerPort: 15671 }
            - { name: ops, containerPort: 15692 }
          startupProbe:
            httpGet: { path: /healthz, port: ops }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: ops }
            timeoutSeconds: 3
          readinessProbe:
            httpGet: { path: /readyz, port: ops }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            # The pod is taken out of the service meanwhile, so that no client connects to a gateway that stops.
            preStop:
              exec: { command: [sleep, "5"] }
          volumeMounts:
            - { name: config, mountPath: /etc/amqp/gateway.toml, subPath: gateway.toml }
            - { name: secrets, mountPath: /etc/amqp/secrets, readOnly: true }
      volumes:
        - { name: config, configMap: { name: amqp-gateway } }
        - name: secrets
          projected:
            sources:
              - secret:
                  name: "amqp-gateway"
                  items:
                    - { key: "definitions.json", path: "definitions.json" }
                    - { key: "login.key", path: "login.key" }
                    - { key: "login.pem", path: "login.pem" }
                    - { key: "nats.pem", path: "nats.pem" }
                    - { key: "servicebus-keys.json", path: "servicebus-keys.json" }
                    - { key: "tls.key", path: "tls.key" }
                    - { key: "tls.pem", path: "tls.pem" }
---
apiVersion: v1
kind: Service
metadata:
  name: "amqp"
  labels:
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: amqp-gateway
spec:
  type: ClusterIP
  selector: { app.kubernetes.io/name: amqp-gateway }
  ports:
    - { name: amqps, port: 5671, targetPort: amqps }
    - { name: management, port: 15671, targetPort: management }
---
# While NATS is down no gateway is ready, and the page must still say why.
apiVersion: v1
kind: Service
metadata:
  name: "amqp-management"
  labels:
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: amqp-gateway
spec:
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: amqp-gateway }
  ports:
    - { name: management, port: 15671, targetPort: management }
---
# The metrics need no login, so they stay off the service that a load balancer may publish.
apiVersion: v1
kind: Service
metadata:
  name: "amqp-gateway"
  labels:
    app.kubernetes.io/component: metrics
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: amqp-gateway
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: amqp-gateway }
  ports:
    - { name: ops, port: 15692, targetPort: ops }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "amqp-gateway"
  labels:
    app.kubernetes.io/instance: amqp
    app.kubernetes.io/name: amqp-gateway
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: amqp-gateway }
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              amqp-client: "true"
      ports:
        - { port: 5671 }
        - { port: 15671 }
    # Prometheus. The kubelet's probes need no rule.
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - { port: 15692 }
  egress:
    - to:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: nats }
      ports:
        - { port: 4222 }
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              k8s-app: kube-dns
      ports:
        - { port: 53, protocol: UDP }
        - { port: 53, protocol: TCP }
