// The names from which the steps draw. Messages flow only from left to right, so that no step can build a circle:
//
//   the exchanges in and far, the stream, the subject  →  q0  →  q1  →  the exchanges e0, e1 and e2  →  q2, q3
//
// `$V` is the seed's virtual host. It also begins the names of its stream, subjects, entities and users.

export const EARLY_QUEUES = ["q0", "q1"];
export const LATE_QUEUES = ["q2", "q3"];
export const QUEUES = [...EARLY_QUEUES, ...LATE_QUEUES];
export const MIDDLE_EXCHANGES = ["e0", "e1", "e2"];
export const KEYS = ["a", "b"];
export const SHOVELS = ["s0", "s1"];
export const ENTITIES = ["$V-b0", "$V-b1"];

/** `later` delays its messages beyond the end of a run. A shovel reads `far` through a URI with a host. */
export const EXCHANGES: Readonly<Record<string, object>> = {
  in: { type: "topic" },
  in2: { type: "topic" },
  far: { type: "topic" },
  e0: { type: "direct" },
  e1: { type: "fanout" },
  e2: { type: "headers" },
  later: { type: "x-delayed-message", arguments: { "x-delayed-type": "fanout" } },
};
