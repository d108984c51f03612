/** The routes that pause and resume a queue's deliveries. Their paths, rights and answers are those of LavinMQ. */

import { userWith } from "../access.ts";
import { NO_CONTENT, unlessRefused } from "../answer.ts";
import { type Route, route } from "../route.ts";

export const PAUSE_ROUTES: readonly Route[] = [
  pauseRoute("pause", "Stops the queue's deliveries, and keeps its consumers connected"),
  pauseRoute("resume", "Resumes the deliveries of a paused queue"),
];

function pauseRoute(action: "pause" | "resume", summary: string): Route {
  return route(`PUT queues/:vhost/:queue/${action}`, userWith({ queue: "configure" }), {
    summary,
    run: async ({ management, queue }) => {
      unlessRefused(await management.setPaused(queue, { isPaused: action === "pause" }));
      return NO_CONTENT;
    },
  });
}
