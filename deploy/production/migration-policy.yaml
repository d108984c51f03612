# Lets the gateways' pods reach RabbitMQ's AMQP and management ports. Apply it for a migration, and delete it afterwards.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: amqp-gateway-migration
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: amqp-gateway }
  policyTypes: [Egress]
  egress:
    - ports:
        - { port: 5671 }
        - { port: 5672 }
        - { port: 15671 }
        - { port: 15672 }
