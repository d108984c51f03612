# syntax=docker/dockerfile:1
# The gateway with a nats-server, which it runs itself unless NATS_URL names others. Build it at the root of the repository:
#
#     docker build -f deploy/docker/Dockerfile -t amqp-gateway .
#     docker build -f deploy/docker/Dockerfile -t amqp-gateway:rabbitmq --target rabbitmq .

FROM nats:2.15.4 AS nats

FROM node:26-trixie-slim AS build
WORKDIR /opt/amqp
COPY . .
RUN npm install --global --allow-scripts=pnpm "$(node -p 'require("./package.json").packageManager')" && sh deploy/docker/build.sh

FROM node:26-trixie-slim AS gateway
COPY --from=nats /nats-server /usr/local/bin/nats-server
COPY --from=build /opt/amqp /opt/amqp
COPY deploy/docker/docker-entrypoint.sh /usr/local/bin/
# A new volume gets the owner of its folder in the image. The gateway also uses a volume that was meant for RabbitMQ.
RUN install --directory --owner=node --group=node /data /var/lib/rabbitmq /var/lib/rabbitmq/mnesia
RUN install --directory --owner=node --group=node /etc/rabbitmq /etc/rabbitmq/conf.d
COPY --chown=1000:1000 deploy/docker/10-defaults.conf /etc/rabbitmq/conf.d/
# The ports are open to other containers. docs/users/testing.md says which settings admit whom.
ENV NODE_ENV=production AMQP_HOST=0.0.0.0 AMQP_OPS_HOST=0.0.0.0 AMQP_OPS_PORT=15692 AMQP_DATA_DIR=/data
# For rabbitmqctl. /dev/shm is writable even where the root file system is not.
ENV AMQP_CONTROL_SOCKET=/dev/shm/amqp-control.sock
ENV PATH=/opt/amqp/deploy/docker/bin:$PATH
# The user node, by number: Kubernetes can tell that it is not root.
USER 1000:1000
VOLUME /data
EXPOSE 5672 5671 5300 15672 15692
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["node", "/opt/amqp/deploy/docker/healthcheck.mjs"]
ENTRYPOINT ["sh", "/opt/amqp/deploy/docker/entrypoint.sh"]

# Like RabbitMQ's image, this one admits guest:guest, and starts as root to take over its data folder.
FROM gateway AS rabbitmq
USER 0:0
RUN echo 'rabbitmq:x:1000:1000::/var/lib/rabbitmq:/bin/sh' >>/etc/passwd && echo 'rabbitmq:x:1000:' >>/etc/group
ENV AMQP_PROFILE=rabbitmq GATEWAY_UID=1000
CMD ["rabbitmq-server"]

# The last stage is the default.
FROM gateway
