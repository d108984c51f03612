# promtool test rules deploy/prometheus/alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - interval: 1m
    input_series:
      - { series: 'amqp_ready{instance="a"}', values: "1x5 0x10" }
      - { series: 'amqp_topology_leader{instance="a",vhost="/",stream="AMQP"}', values: "1x20" }
      - { series: 'amqp_topology_leader{instance="b",vhost="/",stream="AMQP"}', values: "0x20" }
    alert_rule_test:
      - { eval_time: 5m, alertname: AmqpGatewayNotReady, exp_alerts: [] }
      - eval_time: 8m
        alertname: AmqpGatewayNotReady
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: a cannot serve clients
              description: amqp-gateway status and the management page say why.
      - { eval_time: 10m, alertname: AmqpNoTopologyLeader, exp_alerts: [] }

  - interval: 1m
    input_series:
      - { series: 'amqp_ready{job="first"}', values: "1x5 stale" }
      - { series: 'amqp_ready{job="second"}', values: "1x15 stale" }
    promql_expr_test:
      - { eval_time: 5m, expr: ALERTS, exp_samples: [] }
      - eval_time: 10m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples: [{ labels: '{alertname="AmqpNoGateway",job="first"}', value: 1 }]
      - eval_time: 20m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples: [{ labels: '{alertname="AmqpNoGateway"}', value: 1 }]

  - interval: 1m
    input_series:
      - {
          series: 'amqp_stream_oldest_message_timestamp_seconds{instance="a",vhost="/",stream="AMQP"}',
          values: "0x3000",
        }
      - { series: 'amqp_stream_held_by{instance="a",vhost="/",stream="AMQP",consumer="invoices"}', values: "1x3000" }
    alert_rule_test:
      - { eval_time: 23h, alertname: AmqpStreamHeld, exp_alerts: [] }
      - eval_time: 25h
        alertname: AmqpStreamHeld
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, vhost: /, stream: AMQP, consumer: invoices }
            exp_annotations:
              summary: invoices needs messages that are 1d 1h 0m 0s old
              description: The stream AMQP keeps them until they are consumed, or the queue is purged or deleted.

  - interval: 1m
    input_series:
      - { series: 'process_cpu_seconds_total{instance="a",job="amqp"}', values: "0+114x60" }
      - { series: 'amqp_workers{instance="a",job="amqp"}', values: "2x60" }
      - { series: 'process_cpu_seconds_total{instance="b",job="amqp"}', values: "0+60x60" }
      - { series: 'amqp_workers{instance="b",job="amqp"}', values: "2x60" }
    alert_rule_test:
      - eval_time: 30m
        alertname: AmqpGatewayBusy
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, job: amqp }
            exp_annotations:
              summary: a uses all of its CPU time
              description: "A process has one core: raise AMQP_WORKERS, or add gateways."

  - interval: 1m
    input_series:
      - { series: 'amqp_queue_stalled{instance="a",vhost="/",queue="orders"}', values: "_x3 1x3" }
      - { series: 'amqp_queue_stalled{instance="b",vhost="/",queue="orders"}', values: "_x3 1x3" }
      - { series: 'amqp_due_message_late{instance="a",entity="jobs"}', values: "_x3 1x3" }
      - { series: 'amqp_stream_unavailable{instance="a",stream="AMQP_DELAY"}', values: "_x3 1x3" }
      - { series: 'amqp_background_failures_total{instance="a",task="disk-sync"}', values: "_x3 1x3" }
    alert_rule_test:
      - { eval_time: 2m, alertname: AmqpQueueStalled, exp_alerts: [] }
      - eval_time: 4m
        alertname: AmqpQueueStalled
        exp_alerts:
          - exp_labels: { severity: critical, vhost: /, queue: orders }
            exp_annotations:
              summary: orders delivers nothing
              description: It has had ready messages and a consumer with credit for 30 seconds.
      - eval_time: 4m
        alertname: AmqpDueMessageLate
        exp_alerts:
          - exp_labels: { severity: warning, entity: jobs }
            exp_annotations:
              summary: A message for jobs is more than 30 seconds late
              description: Its queue or the storage is full, or NATS is unavailable.
      - eval_time: 4m
        alertname: AmqpStreamUnavailable
        exp_alerts:
          - exp_labels: { severity: critical, stream: AMQP_DELAY }
            exp_annotations:
              summary: The stream AMQP_DELAY does not answer
              description: Most of its NATS servers are down, or cannot reach each other.
      - eval_time: 4m
        alertname: AmqpDiskSyncFails
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, task: disk-sync }
            exp_annotations:
              summary: a cannot sync its store to disk
              description: It refuses persistent messages.

  - interval: 1m
    input_series:
      - { series: 'amqp_trouble{kind="logins-refused",instance="a"}', values: "1x5 stale" }
    alert_rule_test:
      - { eval_time: 5m, alertname: AmqpLoginsFail, exp_alerts: [] }
      - { eval_time: 11m, alertname: AmqpLoginsFail, exp_alerts: [] }

  # One deployment neither hides the alert of another, nor is merged with it.
  - interval: 1m
    input_series:
      - { series: 'amqp_ready{namespace="a"}', values: "1x5" }
      - { series: 'amqp_topology_leader{namespace="a",vhost="/",stream="AMQP"}', values: "0x5" }
      - { series: 'amqp_topology_leader{namespace="b",vhost="/",stream="AMQP"}', values: "1x5" }
      - { series: 'amqp_queue_stalled{namespace="a",vhost="/",queue="orders"}', values: "1x5" }
      - { series: 'amqp_queue_stalled{namespace="b",vhost="/",queue="orders"}', values: "1x5" }
    promql_expr_test:
      - eval_time: 5m
        expr: count by (alertname, namespace) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="AmqpNoTopologyLeader",namespace="a"}', value: 1 }
          - { labels: '{alertname="AmqpQueueStalled",namespace="a"}', value: 1 }
          - { labels: '{alertname="AmqpQueueStalled",namespace="b"}', value: 1 }

  - interval: 1m
    input_series:
      - { series: 'amqp_trouble{kind="consumers-stuck",vhost="/",queue="orders",client="billing"}', values: "1x10" }
    alert_rule_test:
      - eval_time: 6m
        alertname: AmqpConsumersStuck
        exp_alerts:
          - exp_labels: { severity: warning, vhost: /, queue: orders, client: billing }
            exp_annotations:
              summary: "orders: billing does not acknowledge its messages"
              description: >-
                Restart that client or close its connection, which requeues its messages. For long jobs, raise
                AMQP_QUEUE_TROUBLE_AFTER.
