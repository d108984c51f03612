// The gateways on which the seeds of the ledger run side by side, each in a virtual host of its own.
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { freePorts } from "../../harness/free-ports.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { Http } from "../../harness/gateways/http.ts";
import { ownStop } from "../../harness/owned.ts";

export const LOGIN = "admin:secret";

export type Site = Awaited<ReturnType<typeof openSite>>;

/** Boots the gateways on these NATS servers. They keep their ports, because shovels connect to them by URI. */
export async function openSite(natsUrls: string, count: number) {
  const [closedPort = 0, ...ports] = await freePorts(1 + 2 * count);
  const [amqpPorts, httpPorts] = [ports.slice(0, count), ports.slice(count)];
  const boot = (index: number) =>
    bootGateway({
      env: { NATS_URL: natsUrls, AMQP_SERVICEBUS_EMULATOR_KEY: "always" },
      args: [
        ...["--profile", "rabbitmq", "--user", LOGIN, "--servicebus"],
        ...["--port", `${amqpPorts[index]}`, "--management-port", `${httpPorts[index]}`],
      ],
    });
  const gateways: BootedGateway[] = [];
  for (const index of amqpPorts.keys()) gateways.push(await boot(index));
  const nats = await connect({ servers: natsUrls.split(",") });
  ownStop(() => nats.close());

  const steps = new Set<Promise<unknown>>();
  let restarting: Promise<void> | undefined;
  let restarts = 0;
  let turns = 0;
  const restartNext = async () => {
    await Promise.allSettled(steps);
    const index = restarts++ % count;
    await gateways[index]?.stop();
    gateways[index] = await boot(index);
    restarting = undefined;
  };
  return {
    nats,
    client: jetstream(nats),
    manager: await jetstreamManager(nats),
    amqpPorts,
    /** Nobody listens on it. */
    closedPort,
    /** The gateways take turns. */
    http: () => new Http(`http://127.0.0.1:${httpPorts[turns++ % count]}`, LOGIN),
    restarts: () => restarts,
    /** Restarts one gateway after another, each time between the steps of all seeds. */
    restart: () => (restarting ??= restartNext()),
    /** Runs a step, during which no gateway restarts. */
    async during<T>(step: () => Promise<T>): Promise<T> {
      while (restarting !== undefined) await restarting;
      const running = step();
      steps.add(running);
      return await running.finally(() => steps.delete(running));
    },
  };
}
