# docs/operators/kubernetes.md explains these values.

# single: one pod with the embedded NATS server and a volume.
# cluster: gateways and three NATS servers, which need three nodes.
# external: gateways on the NATS servers of externalNats.
mode: single

# Required: the image of deploy/docker/Dockerfile.
image:
  repository: ""
  tag: ""
imagePullSecrets: []

# Required: a Secret with the files of deploy/production/create-secrets.sh. Each pod mounts only the keys that it needs.
existingSecret: ""

tls:
  # true serves only 5671 and 15671; false serves only 5672 and 15672.
  enabled: true
  # A Secret of the type kubernetes.io/tls, instead of tls.pem and tls.key.
  existingSecret: ""

servicebus:
  enabled: true

# RabbitMQ definitions without users. Each start imports them after the Secret's definitions.json.
definitions: {}

# The volume of the single pod, or of each NATS server.
persistence:
  # Whole Gi, at least 6.
  size: 60Gi
  storageClass: ""

gateway:
  # The default is 2. The mode single has 1.
  replicas: null
  # Variables of docs/operators/settings.md. Each is a value, or a source such as { secretKeyRef: { name: a, key: b } }.
  env: {}
  resources:
    requests: { cpu: 500m, memory: 256Mi }
    limits: { memory: 1Gi }
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  extraVolumes: []
  extraVolumeMounts: []

# For the mode cluster.
nats:
  # nats.pem must be valid for NAME-0.NAME, NAME-1.NAME and NAME-2.NAME.
  name: nats
  image: nats:2.15.1
  # A separate Secret for the servers, with nats.pem, nats.key and login.pem.
  existingSecret: ""
  resources:
    requests: { cpu: "1", memory: 1Gi }
  nodeSelector: {}
  tolerations: []

# For the mode external.
externalNats:
  # Each as nats://HOST:PORT or tls://HOST:PORT.
  urls: []
  streamReplicas: 3
  # The keys of existingSecret that hold the files for ca, cert, key, creds or nkey.
  secretKeys: {}

service:
  type: ClusterIP
  annotations: {}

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
  # Rules for destinations other than NATS and DNS, such as those of shovels.
  extraEgress: []

# These two need the Prometheus Operator. The labels are those that your Prometheus selects.
serviceMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
