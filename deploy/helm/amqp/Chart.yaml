apiVersion: v2
name: amqp
description: A broker for RabbitMQ, AMQP 1.0 and Azure Service Bus clients, on NATS JetStream
type: application
version: 1.0.0-rc.7
appVersion: 1.0.0-rc.7
kubeVersion: ">=1.25.0-0"
