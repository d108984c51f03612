// The steps of the search: one action for each route that changes something, and what clients do in between.
import { type Random, randomOf } from "../../harness/random.ts";
import { drawShovel } from "./shovels.ts";
import { sum } from "./sum.ts";
import { EARLY_QUEUES, ENTITIES, EXCHANGES, KEYS, LATE_QUEUES, MIDDLE_EXCHANGES, QUEUES, SHOVELS } from "./topology.ts";

/**
 * A request, or a client's step in lower case. In a request, `$OWN` is the first queue of a shovel, `$FIRST` the
 * sequence of the first listed message, and `$NEW` the id of a new one.
 */
export interface Step {
  readonly action: string;
  readonly body?: Readonly<Record<string, unknown>>;
  /** It needs no earlier step, so a refusal is a fault. */
  readonly mustSucceed?: true;
  /** The next step begins while its messages are on their way. */
  readonly isHasty?: true;
}

interface Action {
  readonly weight: number;
  draw(random: Random): readonly Step[];
}

type Draw = (random: Random) => readonly [action: string, body?: Step["body"]];

function action(weight: number, draw: Draw): Action {
  return { weight, draw: (random) => [toStep(draw(random))] };
}

/** Requests that must leave all messages alone. */
function bystander(...requests: readonly ReturnType<Draw>[]): Action {
  return { weight: 0.3, draw: () => requests.map((request) => ({ ...toStep(request), mustSucceed: true })) };
}

const toStep = ([action, body]: ReturnType<Draw>): Step => ({ action, ...(body && { body }) });
const queue = (random: Random) => `queues/$V/${random.pick([...QUEUES, "$OWN"])}`;
const entity = (random: Random) => `servicebus/${random.pick(ENTITIES)}`;
const exchangeOf = (random: Random) => random.pick(Object.keys(EXCHANGES));
const binding = (random: Random) => `bindings/$V/e/${random.pick(MIDDLE_EXCHANGES)}/q/${random.pick(LATE_QUEUES)}`;
const selection = (random: Random) => random.pick([{}, { count: 2 }, { sequences: ["$FIRST"] }]);
const target = (random: Random) =>
  random.chance(0.7)
    ? { to_queue: random.pick(QUEUES) }
    : { to_exchange: random.pick(MIDDLE_EXCHANGES), routing_key: random.pick(KEYS) };

function drawPolicy(random: Random, mayRoute: boolean): Readonly<Record<string, unknown>> {
  const [all, own, early] = [".*", "^amq\\.gen-shovel", `^${random.pick(EARLY_QUEUES)}$`];
  const limits = [
    { pattern: random.pick([all, own, early]), definition: { "max-length": 2 } },
    { pattern: random.pick([all, "^q[23]$"]), definition: { "max-length": 2, overflow: "reject-publish" } },
    { pattern: own, definition: { expires: 200 } },
    { pattern: early, definition: { "message-ttl": 1 } },
  ];
  const routes = [
    { pattern: early, definition: { "max-length": 1, "dead-letter-exchange": "e1" } },
    { pattern: "^e0$", "apply-to": "exchanges", definition: { "alternate-exchange": "e1" } },
  ];
  const policy = random.pick<object>(mayRoute ? [...limits, ...routes] : limits);
  return { "apply-to": "queues", ...policy };
}

const PAYLOAD = { payload: "$NEW", payload_encoding: "string", properties: { message_id: "$NEW" } };
const USER = ["PUT users/$V-u", { password: "p", tags: "" }] as const;
const RIGHTS = { configure: "", write: "", read: "" };
const TOPIC_RIGHTS = ["PUT topic-permissions/$V/$V-u", { exchange: "amq.topic", write: "", read: "" }] as const;
const RULE = "servicebus/$V-t%2FSubscriptions%2Fs/rules/r";
const MUTE = "mutes/$V/exchange/amq.topic/messages-unroutable";

const closing = bystander(USER, ["DELETE connections/username/$V-u"]);
const muting = bystander([`PUT ${MUTE}`, {}], [`DELETE ${MUTE}`]);
const protecting = bystander(["POST vhosts/$V/deletion/protection"], ["DELETE vhosts/$V/deletion/protection"]);
const granting = bystander(USER, ["PUT permissions/$V/$V-u", RIGHTS], ["DELETE permissions/$V/$V-u"]);
const naming = bystander(["PUT global-parameters/$V", { value: 1 }], ["DELETE global-parameters/$V"]);
const limiting = bystander(["PUT vhost-limits/$V/max-queues", { value: 99 }], ["DELETE vhost-limits/$V/max-queues"]);
const limitingUser = bystander(
  USER,
  ["PUT user-limits/$V-u/max-channels", { value: 1 }],
  ["DELETE user-limits/$V-u/max-channels"],
);
const ruling = bystander(
  ["PUT servicebus/$V-t", { kind: "topic" }],
  ["PUT servicebus/$V-t%2FSubscriptions%2Fs", {}],
  [`PUT ${RULE}`, { filter: "1=1" }],
  [`DELETE ${RULE}`],
  ["DELETE servicebus/$V-t"],
);

/** By the names of the routes. Each run ends with `DELETE vhosts/*`. */
export const ACTIONS: Readonly<Record<string, Action>> = {
  "PUT parameters/*/*/*": action(20, (random) => [
    `PUT parameters/shovel/$V/${random.pick(SHOVELS)}`,
    { value: drawShovel(random) },
  ]),
  "DELETE parameters/*/*/*": action(2, (random) => [`DELETE parameters/shovel/$V/${random.pick(SHOVELS)}`]),
  "DELETE shovels/vhost/*/*": action(1, (random) => [`DELETE shovels/vhost/$V/${random.pick(SHOVELS)}`]),
  "DELETE shovels/vhost/*/*/restart": action(3, (random) => [
    `DELETE shovels/vhost/$V/${random.pick(SHOVELS)}/restart`,
  ]),

  "PUT shovels/*/*/pause": action(3, (random) => [`PUT shovels/$V/${random.pick(SHOVELS)}/pause`]),
  "PUT shovels/*/*/resume": action(2, (random) => [`PUT shovels/$V/${random.pick(SHOVELS)}/resume`]),

  "PUT queues/*/*": action(2, (random) => [
    `PUT queues/$V/${random.pick(QUEUES)}`,
    { durable: true, arguments: { "x-queue-type": random.pick(["classic", "quorum"]) } },
  ]),
  "DELETE queues/*/*": action(2, (random) => [`DELETE ${queue(random)}${random.pick(["", "?if-empty=true"])}`]),
  "DELETE queues/*/*/contents": action(1.5, (random) => [`DELETE ${queue(random)}/contents`]),
  "PUT queues/*/*/pause": action(1.5, (random) => [`PUT ${queue(random)}/pause`]),
  "PUT queues/*/*/resume": action(2, (random) => [`PUT ${queue(random)}/resume`]),
  "POST queues/*/*/get": action(1.5, (random) => [
    `POST ${queue(random)}/get`,
    { count: 2, ackmode: random.pick(["ack_requeue_true", "ack_requeue_false"]) },
  ]),
  "POST queues/*/*/move": action(4, (random) => [
    `POST ${queue(random)}/move`,
    { ...selection(random), ...target(random) },
  ]),
  "POST queues/*/*/repair": action(1, (random) => [
    `POST ${queue(random)}/repair`,
    { sequence: "$FIRST", properties: { type: "repaired" }, ...target(random) },
  ]),
  "POST queues/*/*/discard": action(1.5, (random) => [`POST ${queue(random)}/discard`, selection(random)]),

  "PUT exchanges/*/*": action(2, (random) => {
    const name = exchangeOf(random);
    return [`PUT exchanges/$V/${name}`, { durable: true, ...EXCHANGES[name] }];
  }),
  "DELETE exchanges/*/*": action(2, (random) => [`DELETE exchanges/$V/${random.pick([exchangeOf(random), "later"])}`]),
  "POST exchanges/*/*/publish": action(1, (random) => [
    `POST exchanges/$V/${random.pick(["in", "e0"])}/publish`,
    { routing_key: random.pick(KEYS), ...PAYLOAD },
  ]),
  "POST bindings/*/e/*/q/*": action(6, (random) => [
    `POST ${binding(random)}`,
    { routing_key: random.pick(KEYS), ...(random.chance(0.3) && { arguments: { key: "a" } }) },
  ]),
  "DELETE bindings/*/e/*/q/*/*": action(2, (random) => [`DELETE ${binding(random)}/${random.pick(KEYS)}`]),
  "POST bindings/*/e/*/e/*": action(1, (random) => ["POST bindings/$V/e/e0/e/e1", { routing_key: random.pick(KEYS) }]),
  "DELETE bindings/*/e/*/e/*/*": action(0.5, (random) => [`DELETE bindings/$V/e/e0/e/e1/${random.pick(KEYS)}`]),
  "PUT outlets/*/*": action(1, (random) => ["PUT outlets/$V/o", { exchange: random.pick(MIDDLE_EXCHANGES) }]),
  "DELETE outlets/*/*": action(0.5, () => ["DELETE outlets/$V/o"]),

  "PUT policies/*/*": action(5, (random) => ["PUT policies/$V/p", drawPolicy(random, true)]),
  "DELETE policies/*/*": action(2, () => ["DELETE policies/$V/p"]),
  "PUT operator-policies/*/*": action(1, (random) => ["PUT operator-policies/$V/p", drawPolicy(random, false)]),
  "DELETE operator-policies/*/*": action(1, () => ["DELETE operator-policies/$V/p"]),
  "POST definitions/*": action(1, (random) => [
    "POST definitions/$V",
    { policies: [{ name: "p", ...drawPolicy(random, true) }] },
  ]),
  "POST definitions-preview": bystander([
    "POST definitions-preview",
    { policies: [{ vhost: "$V", name: "p", pattern: "", definition: { "max-length": 0 } }] },
  ]),
  "POST definitions": action(1, (random) => [
    "POST definitions",
    { parameters: [{ component: "shovel", vhost: "$V", name: random.pick(SHOVELS), value: drawShovel(random) }] },
  ]),

  "PUT servicebus/*": action(2, (random) => [
    `PUT ${entity(random)}`,
    {
      properties: random.pick<object>([
        { MaxDeliveryCount: random.integer(5, 9) },
        { UserMetadata: "text" },
        { MaxSizeInMegabytes: 2048 },
        { ForwardTo: "$V-b1" },
      ]),
    },
  ]),
  "DELETE servicebus/*": action(0.5, (random) => [`DELETE ${entity(random)}`]),
  "POST servicebus/*/send": action(4, (random) => [
    `POST ${entity(random)}/send`,
    { ...PAYLOAD, properties: undefined },
  ]),
  "POST servicebus/*/move": action(2, (random) => [
    `POST ${entity(random)}/move`,
    { ...selection(random), to_queue: random.pick(ENTITIES) },
  ]),
  "POST servicebus/*/repair": action(0.5, (random) => [
    `POST ${entity(random)}/repair`,
    { sequence: "$FIRST", properties: { subject: "repaired" }, to_queue: random.pick(ENTITIES) },
  ]),
  "POST servicebus/*/discard": action(0.5, (random) => [`POST ${entity(random)}/discard`, selection(random)]),
  "PUT servicebus/*/rules/*": ruling,
  "DELETE servicebus/*/rules/*": ruling,

  "DELETE connections/*": action(0.5, () => ["DELETE connections/$CLIENT"]),
  "DELETE connections/username/*": closing,
  "PUT mutes/*/*/*/*": muting,
  "DELETE mutes/*/*/*/*": muting,
  "PUT feature-flags/*/enable": bystander(["PUT feature-flags/quorum_queue/enable", {}]),
  "PUT vhosts/*": bystander(["PUT vhosts/$V", { description: "new" }]),
  "POST vhosts/*/deletion/protection": protecting,
  "DELETE vhosts/*/deletion/protection": protecting,
  "DELETE vhosts/*": bystander(["PUT vhosts/$V-other", {}], ["DELETE vhosts/$V-other"]),
  "PUT vhost-limits/*/*": limiting,
  "DELETE vhost-limits/*/*": limiting,
  "PUT global-parameters/*": naming,
  "DELETE global-parameters/*": naming,
  "PUT cluster-name": bystander(["PUT cluster-name", { name: "new" }]),
  "POST auth/hash_password": bystander(["POST auth/hash_password", { password: "p" }]),
  "PUT users/*": bystander(USER),
  "DELETE users/*": bystander(USER, ["DELETE users/$V-u"]),
  "POST users/bulk-delete": bystander(USER, ["POST users/bulk-delete", { users: ["$V-u"] }]),
  "PUT permissions/*/*": granting,
  "DELETE permissions/*/*": granting,
  "PUT topic-permissions/*/*": bystander(USER, TOPIC_RIGHTS),
  "DELETE topic-permissions/*/*": bystander(USER, TOPIC_RIGHTS, ["DELETE topic-permissions/$V/$V-u"]),
  "DELETE topic-permissions/*/*/*": bystander(USER, TOPIC_RIGHTS, ["DELETE topic-permissions/$V/$V-u/amq.topic"]),
  "PUT user-limits/*/*": limitingUser,
  "DELETE user-limits/*/*": limitingUser,
};

const PUBLISHED_TO = ["q0", "q0", "q1", "in", "in", "in", "in2", "far", "e0", "later", "stored", "stored", "live"];

const CLIENT_STEPS: readonly Action[] = [
  action(24, (random) => [`publish ${random.pick(PUBLISHED_TO)}`, { count: random.integer(3, 6) }]),
  action(2, (random) => [`hold ${random.pick(QUEUES)}`]),
  action(2, (random) => [`lock ${random.pick(ENTITIES)}`]),
  action(1, (random) => [random.pick(["acknowledge", "requeue"])]),
  action(0.7, () => ["restart"]),
  {
    weight: 4,
    draw: (random) => [
      { action: `publish ${random.pick(["q0", "in", "stored"])}`, body: { count: 20 }, isHasty: true },
      ...(ACTIONS[
        random.pick(["PUT parameters/*/*/*", "DELETE shovels/vhost/*/*/restart", "PUT shovels/*/*/pause"])
      ]?.draw(random) ?? []),
    ],
  },
];

const ALL = [...new Set(Object.values(ACTIONS)), ...CLIENT_STEPS];

const weightOf = (actions: readonly Action[]) => sum(actions.map(({ weight }) => weight));

export function drawSteps(seed: number, count: number): readonly Step[] {
  const random = randomOf(seed, "steps");
  const total = weightOf(ALL);
  return Array.from({ length: count }, () => {
    const drawn = random.next() * total;
    return ALL.find((_, index) => drawn < weightOf(ALL.slice(0, index + 1)))?.draw(random) ?? [];
  }).flat();
}

/** Every action once, in a drawn order, beside messages in each place. */
export function drawTour(seed: number): readonly Step[] {
  const random = randomOf(seed, "tour");
  const filling = [...QUEUES, "stored", "later"].map((name) => ({ action: `publish ${name}`, body: { count: 4 } }));
  const shuffled = ALL.map((each) => ({ each, rank: random.next() })).sort((a, b) => a.rank - b.rank);
  return [...filling, ...shuffled.flatMap(({ each }) => each.draw(random))];
}
