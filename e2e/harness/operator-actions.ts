// Every command that changes something, with its report and the messages that it leaves. The rows for requests pin the
// order and the flags of the remaining messages; e2e/random/ledger searches all routes.
//
// Each row has a virtual host, `$V`. Its queues `work` and `twin` share the messages a to e, a consumer of `work` holds
// a, and `target` has t. `$d` is the sequence of d. In a row with `$S`, the Service Bus queues `$Swork`, `$Stwin` and
// `$Starget` have the same messages, and no receiver. `$U` is a user with one connection.

export interface Row {
  /** Requests as `METHOD path JSON`, and commands. Each must succeed, unless the row `fails` at the last. */
  readonly actions: readonly string[];
  /** The report of the last action. That of a request has its status, its header `deleted-messages` and its body. */
  readonly says?: RegExp;
  readonly fails?: true;
  /** The ready messages of the queues that change; null for a deleted queue. */
  readonly leaves?: Readonly<Partial<Record<"work" | "twin" | "target", string | null>>>;
}

export const REQUEST: RegExp = /^(GET|PUT|POST|DELETE) (\S+) ?(.*)$/;

/** These commands change nothing in a running broker. */
export const OTHER_COMMANDS: readonly string[] = [
  ...[
    "dev",
    "serve",
    "test-broker",
    "config",
    "completion",
    "complete",
    "status",
    "check",
    "topology",
    "discards",
    "trace",
  ],
  ...["policy", "mute", "shovel", "outlet", "inlet", "user", "queue", "servicebus"].map((group) => `${group} list`),
  ...["servicebus show", "servicebus match", "servicebus export"],
];

/** These need another broker or an empty one, and have their rows in these files. */
export const COMMANDS_ELSEWHERE: Readonly<Record<string, string>> = {
  migrate: "migration/migrate.long.test.ts",
  restore: "cli/backup.test.ts",
};

const WORK = "queues/$V/work";
const PAYLOAD = '"payload":"x","payload_encoding":"string"';
const CAP = '{"pattern":"^work$","apply-to":"queues","definition":{"max-length":1}}';
const SHOVEL = '{"src-uri":"amqp:///$V","src-queue":"in","dest-uri":"amqp:///$V","dest-queue":"out"}';
const MOVED = /^200 .*"total":1,"moved":1/;
const moved = { work: "bce", target: "td" };
const repaired = { work: "bce", target: "tx" };

export const ROWS: readonly Row[] = [
  // Looking
  { actions: [`POST ${WORK}/get {"count":9,"ackmode":"ack_requeue_true"}`], says: /"b".*"c".*"d".*"e"/ },
  { actions: ["queue dead-letters work", "queue peek work"], says: /\nb\n.*\ne\n$/s },
  { actions: ['POST auth/hash_password {"password":"secret"}'], says: /^200 .*"ok":"/ },
  { actions: ["definitions export $F.json", "backup $F"] },

  // Single messages
  { actions: [`POST ${WORK}/get {"count":1,"ackmode":"ack_requeue_false"}`], says: /"b"/, leaves: { work: "cde" } },
  { actions: [`POST ${WORK}/move {"sequences":[$d],"to_queue":"target"}`], says: MOVED, leaves: moved },
  { actions: [`POST ${WORK}/repair {"sequence":$d,${PAYLOAD},"to_queue":"target"}`], says: MOVED, leaves: repaired },
  { actions: [`POST ${WORK}/discard {"sequences":[$d]}`], says: MOVED, leaves: { work: "bce" } },
  { actions: [`POST exchanges/$V/amq.default/publish {"routing_key":"target",${PAYLOAD}}`], leaves: { target: "tx" } },
  { actions: ["queue move work --sequence $d --to target"], says: /^moved 1 of 1 /, leaves: moved },
  { actions: ["queue move work --to target"], says: /^moved 4 of 4 /, leaves: { work: "", target: "tbcde" } },
  { actions: ["queue move twin --text d --to target"], says: /^moved 1 of 1 /, leaves: { twin: "abce", target: "td" } },
  { actions: ["queue repair work --sequence $d --body x --to target"], says: /^repaired/, leaves: repaired },
  { actions: ["queue discard work --sequence $d"], says: /^discarded 1 of 1 /, leaves: { work: "bce" } },
  { actions: ["consume work -n 1"], says: /\nb\n$/, leaves: { work: "cde" } },
  { actions: ["consume work"], fails: true, says: /nothing was consumed/ },
  { actions: ["publish amq.direct key --body x"], says: /^stored/, leaves: { work: "bcdex", twin: "abcdex" } },
  {
    actions: ['policy set cap ^target$ {"max-length":3}', "queue move work --to target"],
    fails: true,
    says: /stopped after 2 of 4 messages/,
    leaves: { work: "de", target: "tbc" },
  },

  // Whole queues
  { actions: [`PUT ${WORK}/pause`, `PUT ${WORK}/resume`], says: /^204 / },
  { actions: ["queue pause work", "queue resume work"], says: /^resumed work/ },
  { actions: [`DELETE ${WORK}/contents`], says: /^204 4 /, leaves: { work: "" } },
  { actions: [`DELETE ${WORK}`], says: /^204 5 /, leaves: { work: null } },
  { actions: ["queue purge work"], says: /^deleted 4 messages/, leaves: { work: "" } },
  { actions: ["queue delete work"], says: /with 5 messages \(1 unacknowledged\)/, leaves: { work: null } },
  { actions: ["DELETE vhosts/$V"], says: /^204 11 /, leaves: { work: null, twin: null, target: null } },

  // Policies
  { actions: [`PUT policies/$V/cap ${CAP}`], says: /^201 3 /, leaves: { work: "e" } },
  { actions: [`PUT operator-policies/$V/cap ${CAP}`], says: /^201 3 /, leaves: { work: "e" } },
  {
    actions: ['policy set cap ^work$ {"max-length":9}', 'policy set cap ^work$ {"max-length-bytes":2}'],
    says: /^replaced the policy cap\nthe queue work dropped 2 messages/,
    leaves: { work: "de" },
  },
  {
    actions: [
      'policy set wide ^work$ {"max-length":9} --priority 1',
      `PUT policies/$V/cap ${CAP}`,
      "policy delete wide",
    ],
    says: /^deleted the policy wide\nthe queue work dropped 3 messages/,
    leaves: { work: "e" },
  },
  {
    actions: ['policy set cap ^work$ {"max-length":9}', "definitions import $P --dry-run"],
    says: /~ policy cap .*Would create 0 and replace 1;/s,
  },
  {
    actions: ['policy set cap ^work$ {"max-length":9}', "definitions import $P"],
    says: /the queue work in vhost \w+ dropped 3 messages.*Created 0 and replaced 1;/s,
    leaves: { work: "e" },
  },
  {
    actions: [`POST definitions/$V {"policies":[{"name":"cap",${CAP.slice(1)}]}`],
    says: /^204 3 /,
    leaves: { work: "e" },
  },

  // Routes to queues and to NATS
  {
    actions: [
      'PUT exchanges/$V/later {"type":"x-delayed-message","arguments":{"x-delayed-type":"fanout"}}',
      "POST bindings/$V/e/later/q/target {}",
      "publish later key --body x --header x-delay=600000",
      "DELETE exchanges/$V/later",
    ],
    says: /^204 1 /,
  },
  {
    actions: ['PUT outlets/$V/o {"exchange":"amq.direct"}', "publish amq.direct key --body x", "DELETE outlets/$V/o"],
    says: /^204 1 /,
    leaves: { work: "bcdex", twin: "abcdex" },
  },
  {
    actions: ["outlet set o --exchange amq.direct", "publish amq.direct key --body x", "outlet delete o"],
    says: /^deleted o with 1 message\n/,
    leaves: { work: "bcdex", twin: "abcdex" },
  },
  { actions: ["inlet set i --exchange amq.direct", "inlet delete i"] },
  { actions: [`shovel set s ${SHOVEL}`, "shovel pause s", "shovel resume s", "shovel restart s", "shovel delete s"] },

  // Settings and other users
  { actions: ["mute set consumers-missing --queue work", "mute delete consumers-missing --queue work"] },
  { actions: ["user set $U --password new", "user grant $U --read ^$", "user revoke $U", "user delete $U"] },

  // Service Bus
  {
    actions: ['POST servicebus/$Swork/move {"text":"d","to_queue":"$Starget"}'],
    says: MOVED,
    leaves: { work: "abce", target: "td" },
  },
  {
    actions: [`POST servicebus/$Swork/repair {"sequence":$d,${PAYLOAD},"to_queue":"$Starget"}`],
    says: MOVED,
    leaves: { work: "abce", target: "tx" },
  },
  { actions: ['POST servicebus/$Swork/discard {"sequences":[$d]}'], says: MOVED, leaves: { work: "abce" } },
  {
    actions: [`POST servicebus/$Starget/send {${PAYLOAD}}`, "servicebus send $Starget --body y"],
    leaves: { target: "txy" },
  },
  { actions: ["DELETE servicebus/$Swork"], says: /^204 5 /, leaves: { work: null } },
];
