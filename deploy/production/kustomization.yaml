# The reference deployment on Kubernetes (docs/operators/deployment.md). Set the image to one that your cluster can pull.
resources: [kubernetes.yaml]
images:
  - { name: amqp-gateway, newName: amqp-gateway, newTag: latest }
# The generated names change with the contents, so a change of a file restarts the pods one at a time.
configMapGenerator:
  - { name: nats, files: [nats.conf] }
  - { name: amqp-gateway, files: [gateway.toml] }
secretGenerator:
  - name: nats
    files:
      - secrets/nats.pem
      - secrets/nats.key
      - secrets/login.pem
  - name: amqp-gateway
    files:
      - secrets/nats.pem
      - secrets/login.pem
      - secrets/login.key
      - secrets/tls.pem
      - secrets/tls.key
      - secrets/definitions.json
      - secrets/servicebus-keys.json
