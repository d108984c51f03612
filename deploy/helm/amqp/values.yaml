# docs/operators/kubernetes.md explains these values.

# single: one pod with the embedded NATS server and a volume.
# cluster: gateways and three NATS servers, which need three nodes.
# external: gateways on the NATS servers of externalNats.
mode: single

# Required: the image of deploy/docker/Dockerfile.
image:
  repository: ""
  # The default is the chart's version. The chart stops all gateways for a new format only if the image has that version.
  tag: ""
  # sha256:..., with or without a tag.
  digest: ""
  # Also for the NATS image. Empty is the default of Kubernetes.
  pullPolicy: ""
imagePullSecrets: []

# For every object and pod.
commonLabels: {}
commonAnnotations: {}

# Also listens on IPv6, for a cluster with IPv6 or with both families.
ipv6: false

# For the gateways, the NATS servers and the backups. They mount no token.
serviceAccount:
  create: false
  # The default is the namespace's account, or the gateways' name if it is created.
  name: ""
  annotations: {}

# Required: a Secret with the files of deploy/production/create-secrets.sh. Each pod mounts only the keys that it needs.
existingSecret: ""

tls:
  # true serves only 5671 and 15671; false serves only 5672 and 15672.
  enabled: true
  # A Secret of the type kubernetes.io/tls, instead of tls.pem and tls.key.
  existingSecret: ""

servicebus:
  enabled: true

# RabbitMQ definitions. The chart stores them in a Secret, and each start imports them after existingSecret's definitions.json.
definitions: {}

# The volume of the single pod, or of each NATS server.
persistence:
  # Whole Gi, at least 6, or whole Ti.
  size: 60Gi
  storageClass: ""

gateway:
  # The default is 2. The mode single has 1.
  replicas: null
  # Variables of docs/operators/settings.md. Each is a value, or a source such as { secretKeyRef: { name: a, key: b } }.
  # The chart stores passwords and tokens among them in a Secret.
  env: {}
  envFrom: []
  resources:
    requests: { cpu: 500m, memory: 256Mi }
    limits: { memory: 1Gi }
  podLabels: {}
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # Empty spreads the pods over nodes and zones where that is possible.
  topologySpreadConstraints: []
  # Both are merged into the restricted defaults. On OpenShift the chart sets no user or group.
  podSecurityContext: {}
  securityContext: {}
  podDisruptionBudget: { enabled: true }
  initContainers: []
  extraContainers: []
  extraVolumes: []
  extraVolumeMounts: []

# For the mode cluster.
nats:
  # nats.pem must be valid for NAME-0.NAME, NAME-1.NAME and NAME-2.NAME.
  name: nats
  image: nats:2.15.4
  # A separate Secret for the servers, with nats.pem, nats.key and login.pem.
  existingSecret: ""
  resources:
    requests: { cpu: "1", memory: 1Gi }
  # Evict: after an upgrade, a job replaces each server only while the other two are ready. The job needs a Role.
  # RollingUpdate: Kubernetes replaces them, even while another server is down.
  updateStrategy: Evict
  # These are as for the gateways. An affinity is merged into the default, which gives each server its own node.
  podLabels: {}
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  podSecurityContext: {}
  securityContext: {}

# For the mode external.
externalNats:
  # Each as nats://HOST:PORT or tls://HOST:PORT.
  urls: []
  streamReplicas: 3
  # The keys of existingSecret that hold the files for ca, cert, key, creds or nkey.
  secretKeys: {}

service:
  type: ClusterIP
  labels: {}
  annotations: {}
  # false leaves the management port to the service RELEASE-management, which only the cluster can reach.
  management: true
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ""
  # ClientIP sends a client's connections to one gateway, so that a stop closes them together and repeats no job.
  # Clients that share an address then share a gateway. From outside the cluster, it needs externalTrafficPolicy: Local.
  sessionAffinity: ""
  # Fixed ports for the types NodePort and LoadBalancer, as { amqp: 30671, management: 31671 }.
  nodePorts: {}

backup:
  enabled: false
  # Your PersistentVolumeClaim for the backups.
  existingClaim: ""
  # The hours of each day, in UTC, at which a backup starts.
  hours: [2]
  # Older backups are deleted.
  keep: 7
  # The name of a backup on that claim, which a new release restores. With NATS servers, no gateway runs until it is empty again.
  restore: ""
  resources:
    requests: { cpu: 100m, memory: 128Mi }
    limits: { memory: 1Gi }

networkPolicy:
  enabled: true
  # The peers that may reach the AMQP and management ports.
  clients:
    - podSelector:
        matchLabels: { amqp-client: "true" }
  # The peers that may read the metrics.
  monitoring:
    - namespaceSelector:
        matchLabels: { kubernetes.io/metadata.name: monitoring }
  # The peers that answer DNS queries. Empty allows any address, as a node-local cache needs.
  dns:
    - namespaceSelector: {}
      podSelector:
        matchLabels: { k8s-app: kube-dns }
  # Rules for destinations other than NATS and DNS, such as those of shovels.
  extraEgress: []

# These two need the Prometheus Operator. The labels are those that your Prometheus selects.
serviceMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# Further objects, such as an Ingress for the management page.
extraObjects: []
