# Alert rules for the gateway. docs/operators/runbook.md says what to do about each. Adjust the thresholds to your traffic.
# `amqp-gateway status` prints the details and the remedy of each amqp_trouble.
groups:
  - name: amqp-gateway
    rules:
      - alert: AmqpNoGateway
        # The second part finds one dead deployment among several, for a day.
        expr: |
          absent(amqp_ready)
          or (group by (job, namespace) (last_over_time(amqp_ready[1d])) unless group by (job, namespace) (amqp_ready))
            and on () amqp_ready
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No gateway answers Prometheus"
          description: "All gateways are down, or their metrics cannot be reached. No other alert of this group can fire."

      - alert: AmqpGatewayMissing
        expr: max by (job, namespace) (amqp_trouble{kind="gateways-missing"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Fewer gateways run than expected"
          description: "Read the end of the missing gateway's log, and start it again."

      - alert: AmqpCopiesMissing
        expr: max by (job, namespace, server, stream) (amqp_trouble{kind="copies-missing"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Copies are missing: {{ $labels.server }}{{ $labels.stream }}"
          description: "Start or repair the NATS server, because another failure can stop the broker."

      - alert: AmqpManyKeys
        expr: max by (job, namespace, stream) (amqp_trouble{kind="many-keys"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Distinct keys in {{ $labels.stream }} are filling the memory of NATS"
          description: "Consume the messages of the exchange that amqp-gateway status names, or give the broker more memory."

      - alert: AmqpOtherVersion
        expr: max by (job, namespace) (amqp_trouble{kind="other-version"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A gateway of another version is still connected"
          description: "Stop the process that amqp-gateway status names."

      - alert: AmqpSingleCopy
        expr: max by (job, namespace) (amqp_trouble{kind="single-copy"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The NATS cluster has only one copy of the broker's data"
          description: "Start the gateways with AMQP_STREAM_REPLICAS=3 on three servers, or with 1 to accept the risk."

      - alert: AmqpNatsServerDown
        expr: max by (job, namespace, server) (amqp_trouble{kind="nats-server-down"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Clients cannot be served, and {{ with $labels.server }}the NATS server at {{ . }} is{{ else }}most NATS servers are{{ end }} down"
          description: "Start the NATS servers that are down, or repair the network. Gateways reconnect by themselves."

      - alert: AmqpGatewayNotReady
        expr: amqp_ready == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot serve clients"
          description: "amqp-gateway status and the management page say why."

      - alert: AmqpNoTopologyLeader
        expr: sum by (job, namespace, vhost, stream) (amqp_topology_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No gateway leads the topology of {{ $labels.stream }}"
          description: "Queues cannot be declared, deleted or bound, and the stream is not trimmed."

      - alert: AmqpQueueStalled
        expr: max by (job, namespace, vhost, queue, entity) (amqp_queue_stalled) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.queue }}{{ $labels.entity }} delivers nothing"
          description: "It has had ready messages and a consumer with credit for 30 seconds."

      - alert: AmqpDueMessageLate
        expr: max by (job, namespace, vhost, queue, exchange, entity) (amqp_due_message_late or amqp_trouble{kind="due-message-late"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "A message for {{ $labels.queue }}{{ $labels.exchange }}{{ $labels.entity }} is more than 30 seconds late"
          description: "Its queue or the storage is full, or NATS is unavailable."

      - alert: AmqpStreamUnavailable
        expr: max by (job, namespace, stream) (amqp_stream_unavailable or amqp_trouble{kind="stream-unavailable"} and amqp_trouble offset 1m) > 0
        labels: { severity: critical }
        annotations:
          summary: "The stream {{ $labels.stream }} does not answer"
          description: "Most of its NATS servers are down, or cannot reach each other."

      - alert: AmqpStreamUnwritable
        expr: max by (job, namespace, stream) (amqp_trouble{kind="stream-unwritable"})
        labels: { severity: critical }
        annotations:
          summary: "The stream {{ $labels.stream }} stores nothing since a write error"
          description: "Remove the cause that amqp-gateway status names, and restart the stream's NATS server."

      - alert: AmqpNatsLinkBroken
        expr: max by (job, namespace, server) (amqp_trouble{kind="nats-link-broken"})
        labels: { severity: critical }
        annotations:
          summary: "The NATS server {{ $labels.server }} has lost its link to another one"
          description: "A gateway finds no server that reaches all others, so deliveries and declarations can stop."

      - alert: AmqpDiskSyncFails
        expr: |
          increase(amqp_background_failures_total{task="disk-sync"}[5m]) > 0
          or (amqp_background_failures_total{task="disk-sync"} unless amqp_background_failures_total offset 5m)
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot sync its store to disk"
          description: "It refuses persistent messages."

      - alert: AmqpStreamAlmostFull
        expr: max by (job, namespace, account, limit, stream) (amqp_trouble{kind="storage-low"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The storage is near the limit of the {{ $labels.limit }} {{ $labels.stream }}"
          description: "Publishers are refused before it is full. Raise the limit, or consume the queues with the most bytes."

      - alert: AmqpStorageFull
        expr: max by (job, namespace, account, limit, stream) (amqp_trouble{kind="storage-full"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The {{ with $labels.stream }}stream {{ . }}{{ else }}storage{{ end }} is full, and publishers are refused"
          description: "Raise the limit, free disk space, or consume the queues with the most bytes."

      - alert: AmqpDeadLettersGrowing
        expr: max by (job, namespace, vhost, queue, entity) (amqp_trouble{kind="dead-letters-growing"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.queue }}{{ $labels.entity }} has new dead letters"
          description: "Read their reasons on the page, fix the consumer, and move them back."

      - alert: AmqpDeadLettersLost
        expr: max by (job, namespace, vhost, queue) (amqp_trouble{kind="dead-letters-lost"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The dead letters of {{ or $labels.queue `further queues` }} are being lost"
          description: "The dead-letter exchange is missing, or routes them to no queue. Declare it, and bind a queue to it."

      - alert: AmqpConsumersMissing
        expr: max by (job, namespace, vhost, queue, entity, outlet, client) (amqp_trouble{kind="consumers-missing"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.queue $labels.entity $labels.outlet `Further queues` }}: messages wait without a consumer"
          description: "Start the consumer{{ with $labels.client }}, last seen as {{ . }},{{ end }} and read its log. If the wait is intended, mute the warning."

      - alert: AmqpConsumersStuck
        expr: max by (job, namespace, vhost, queue, entity, outlet, client) (amqp_trouble{kind="consumers-stuck"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.queue $labels.entity $labels.outlet `Further queues` }}: {{ or $labels.client `a consumer` }} does not acknowledge its messages"
          description: "Restart that client or close its connection, which requeues its messages. For long jobs, raise AMQP_QUEUE_TROUBLE_AFTER."

      - alert: AmqpBacklogGrowing
        expr: max by (job, namespace, vhost, queue, entity, outlet) (amqp_trouble{kind="backlog-growing"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.queue $labels.entity $labels.outlet `Further queues` }}: messages arrive faster than the consumers settle them"
          description: "Add consumers or raise their prefetch. amqp-gateway status says when the storage will be full."

      - alert: AmqpRedeliveryLoop
        expr: max by (job, namespace, vhost, queue, entity, client) (amqp_trouble{kind="redelivery-loop"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.queue $labels.entity `Further queues` }}: {{ or $labels.client `a consumer` }} gets the same messages again and again"
          description: "The remedy depends on how the messages come back. Read it on the page, or run amqp-gateway status."

      - alert: AmqpPublishersBlocked
        expr: max by (job, namespace, vhost, queue, entity, client) (amqp_trouble{kind="publishers-blocked"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.client }} cannot publish, because {{ or $labels.queue $labels.entity `the storage` }} is full"
          description: "Raise its limit, or consume its messages."

      - alert: AmqpShovelFailed
        expr: max by (job, namespace, vhost, shovel) (amqp_trouble{kind="shovel-failed"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The shovel {{ $labels.shovel }} moves no messages"
          description: "amqp-gateway status has the reason."

      - alert: AmqpShovelRejecting
        expr: max by (job, namespace, vhost, shovel) (amqp_trouble{kind="shovel-rejecting"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The shovel {{ $labels.shovel }} rejects or drops messages"
          description: "amqp-gateway status has the reason and the remedy."

      - alert: AmqpNatsHeadersDiffer
        expr: max by (job, namespace) (amqp_trouble{kind="nats-headers-differ"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The gateways have different values of AMQP_NATS_HEADERS"
          description: "amqp-gateway status shows the lists."

      - alert: AmqpNatsConsumerBypassed
        expr: max by (job, namespace, vhost, exchange, consumer) (amqp_trouble{kind="nats-consumer-bypassed"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The NATS consumer {{ $labels.consumer }} misses messages of the exchange {{ $labels.exchange }}"
          description: "Read an outlet instead. amqp-gateway status has the command that creates one."

      - alert: AmqpOutletBroken
        expr: max by (job, namespace, vhost, outlet) (amqp_trouble{kind="outlet-broken"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ or $labels.outlet `Outlets` }}: a NATS application misses messages"
          description: "A consumer or an exchange is missing. amqp-gateway status says which."

      - alert: AmqpRepublishRefused
        expr: max by (job, namespace, stream) (amqp_trouble{kind="republish-refused"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The stream {{ $labels.stream }} republishes into another stream, which refuses some copies"
          description: "Remove the republish setting, and give the other stream an outlet as its source."

      - alert: AmqpStreamHasSources
        expr: max by (job, namespace, stream) (amqp_trouble{kind="stream-has-sources"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The stream {{ $labels.stream }} has sources, and drops their messages with equal ids"
          description: "Replace each source by a shovel with src-stream."

      - alert: AmqpCertificateExpiring
        expr: max by (job, namespace, instance, file) (amqp_trouble{kind="certificate-expiring"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The certificate {{ $labels.file }} has expired, or will within 14 days"
          description: "Renew it. The gateway reloads the changed files by itself."

      - alert: AmqpClockDiffers
        expr: max by (job, namespace, instance) (amqp_trouble{kind="clock-differs"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clocks of {{ $labels.instance }} and the NATS servers differ by more than 5 seconds"
          description: "Synchronise the clocks of the gateways and the NATS servers."

      - alert: AmqpStreamHeld
        expr: |
          (time() - amqp_stream_oldest_message_timestamp_seconds)
            * on (job, namespace, instance, vhost, stream) group_right () amqp_stream_held_by > 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumer }} needs messages that are {{ $value | humanizeDuration }} old"
          description: "The stream {{ $labels.stream }} keeps them until they are consumed, or the queue is purged or deleted."

      - alert: AmqpDeadLettersWaiting
        expr: max by (job, namespace, vhost, queue) (amqp_trouble{kind="dead-letters-waiting"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The dead letters of {{ or $labels.queue `further queues` }} cannot leave"
          description: "Their target queue is missing or full. amqp-gateway status names the exchange and the routing key."

      - alert: AmqpMessagesDropped
        expr: max by (job, namespace, vhost, queue) (amqp_trouble{kind="messages-dropped"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Failed messages of {{ or $labels.queue `further queues` }} are being dropped"
          description: "Repair the consumer, and give the queue a dead-letter exchange."

      - alert: AmqpClientKeepsFailing
        expr: max by (job, namespace, vhost, client, refusal) (amqp_trouble{kind="clients-refused"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The broker refuses {{ or $labels.client `clients` }}"
          description: "amqp-gateway status names the error and its remedy."

      - alert: AmqpLimitNear
        expr: max by (job, namespace, vhost, client, limit) (amqp_trouble{kind="limit-near"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A limit is almost reached: {{ $labels.limit }}"
          description: "amqp-gateway status names the limit and who uses it up."

      - alert: AmqpMessagesUnroutable
        expr: max by (job, namespace, vhost, exchange, entity) (amqp_trouble{kind="messages-unroutable"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Messages to {{ or $labels.exchange $labels.entity `further exchanges` }} reach no queue"
          description: "They match no binding, and are dropped. amqp-gateway status names the routing key, the publisher and the nearest binding."

      - alert: AmqpMessagesRedelivered
        expr: |
          sum by (job, namespace, instance) (rate(amqp_global_messages_redelivered_total[5m]))
            / sum by (job, namespace, instance) (rate(amqp_global_messages_delivered_total[5m])) > 0.2
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the deliveries on {{ $labels.instance }} are repeated"
          description: "Consumers fail, or requeue what they cannot process."

      - alert: AmqpPublishSlow
        expr: histogram_quantile(0.9, sum by (job, namespace, instance, le) (rate(amqp_nats_publish_ack_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "JetStream takes {{ $value | humanizeDuration }} to store messages of {{ $labels.instance }}"
          description: "Publishers wait for their confirms as long."

      - alert: AmqpManyReplicatedQueues
        expr: max by (job, namespace, account) (amqp_trouble{kind="replicated-queues"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster is near its limit of replicated queues"
          description: "Delete some, or size the NATS servers for more and set AMQP_MAX_REPLICATED_QUEUES."

      - alert: AmqpLoginsFail
        expr: max by (job, namespace, instance) (amqp_trouble{kind="logins-refused"})
        # A single refusal is reported for five minutes, and so does not fire this.
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Logins on {{ $labels.instance }} are refused"
          description: "A client has wrong credentials, or somebody guesses them. The log names the addresses."

      - alert: AmqpIssuerUnavailable
        expr: max by (job, namespace, issuer) (amqp_trouble{kind="issuer-unavailable"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The keys for tokens cannot be read from {{ $labels.issuer }}"
          description: "Tokens with an unknown key are refused. Start the issuer, let the gateways reach it, or correct its URL or CA."

      - alert: AmqpDefaultPassword
        expr: max by (job, namespace, user) (amqp_trouble{kind="default-password"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Other machines can log in as {{ $labels.user }} with the default password"
          description: "Change the password, or name the user in AMQP_LOOPBACK_USERS."

      - alert: AmqpDefaultUserLeft
        expr: max by (job, namespace, user) (amqp_trouble{kind="default-user-left"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The default user {{ $labels.user }} can log in beside the definitions"
          description: "Delete the user, change its password, or add it to the definitions."

      - alert: AmqpSeparateBroker
        expr: max by (job, namespace) (amqp_trouble{kind="separate-broker"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A gateway with the settings of a cluster is a separate broker"
          description: "Give all gateways the same NATS_URL, or set AMQP_SINGLE_NODE=1 if this is the only node."

      - alert: AmqpSettingIgnored
        expr: max by (job, namespace, setting) (amqp_trouble{kind="setting-ignored"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.setting }} has no effect"
          description: "amqp-gateway status names the consequence and the remedy."

      - alert: AmqpGatewayBusy
        expr: rate(process_cpu_seconds_total[5m]) / on (job, namespace, instance) amqp_workers > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses all of its CPU time"
          description: "A process has one core: raise AMQP_WORKERS, or add gateways."
