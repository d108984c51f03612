// The time from the start of the image's container with `dev` until it answers its health check on a published port.
import { setTimeout as sleep } from "node:timers/promises";
import { buildImage, IMAGE } from "../../e2e/harness/containers/image.ts";
import { Podman, whyNoPodman } from "../../e2e/harness/containers/podman.ts";
import { releaseAll } from "../../e2e/harness/owned.ts";
import { PATIENCE } from "../../e2e/harness/patience.ts";
import { type Finding, median, type OwnRow } from "../row.ts";

const ROUNDS = 7;
const PORT = 5672;
const POLL_MS = 20;
const MAX_READY_MS = 2_000;

export const IMAGE_START: OwnRow = {
  name: "The image with dev: from podman start to /health",
  must: "ready within 2 s at the median, on a new data volume",
  measure: async (): Promise<Finding> => {
    const obstacle = whyNoPodman();
    if (obstacle !== undefined) return { lines: [obstacle], met: undefined };
    try {
      const podman = await Podman.start();
      await buildImage(podman);
      const url = `http://127.0.0.1:${await podman.reach(PORT)}/health`;
      const times: number[] = [];
      for (let round = 0; round < ROUNDS; round++) {
        const id = await podman.command(["podman", "create", `--publish=${PORT}:${PORT}`, IMAGE, "dev"]);
        const start = performance.now();
        await podman.command(["podman", "start", id]);
        while ((await fetch(url).catch(() => undefined))?.ok !== true) {
          if (performance.now() - start > PATIENCE) throw new Error("the container did not become ready");
          await sleep(POLL_MS);
        }
        times.push(performance.now() - start);
        await podman.removeAll();
      }
      return {
        lines: [`median ${median(times).toFixed(0)} ms, slowest ${Math.max(...times).toFixed(0)} ms`],
        met: median(times) <= MAX_READY_MS,
      };
    } finally {
      await releaseAll();
    }
  },
};
