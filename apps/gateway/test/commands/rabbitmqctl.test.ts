// The commands of rabbitmqctl that delete, grant and revoke, through a gateway's control socket.
import { statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { beforeAll, describe, expect, it, vi } from "vitest";
import { EXIT } from "../../src/cli/rabbitmqctl/api.ts";
import { CHANGES } from "../../src/cli/rabbitmqctl/changes.ts";
import { OPTIONS } from "../../src/cli/rabbitmqctl/command.ts";
import { Managed } from "../managed.ts";

async function ctl(line: string): Promise<unknown> {
  const {
    values,
    positionals: [name, ...args],
  } = parseArgs({ args: line.split(" "), options: OPTIONS, allowPositionals: true });
  const command = CHANGES.find(({ usage }) => usage.split(" ")[0] === name);
  if (command === undefined) throw new Error(`there is no command ${name}`);
  return await command.run({ vhost: "/", ...values }, ...args);
}

/**
 * Runs the whole program in this process, and returns its errors and its exit code. The query makes Node.js evaluate it
 * again.
 */
async function runProgram(line: string): Promise<[errors: string, exitCode: unknown]> {
  // Cast: the real function never returns.
  const exit = vi.spyOn(process, "exit").mockReturnValue(undefined as never);
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  const spies = [
    exit,
    write,
    vi.spyOn(process.stdout, "write").mockReturnValue(true),
    vi.spyOn(process.stdout, "on").mockReturnThis(),
  ];
  const { argv } = process;
  process.argv = ["node", "rabbitmqctl", ...line.split(" ")];
  try {
    const url = new URL("../../src/cli/rabbitmqctl/rabbitmqctl.ts", import.meta.url);
    url.search = crypto.randomUUID();
    await import(url.href);
    return [write.mock.calls.join(), exit.mock.lastCall?.[0] ?? 0];
  } finally {
    process.argv = argv;
    for (const spy of spies) spy.mockRestore();
  }
}

describe.skipIf(process.platform === "win32")("rabbitmqctl", () => {
  let api: Managed;
  beforeAll(async () => {
    process.env.AMQP_CONTROL_SOCKET = join(temporaryFolder("control"), "socket");
    api = await Managed.boot();
    await ctl("add_vhost shop");
    await ctl("add_user plain secret");
  });

  it("has a socket that only the gateway's user can open", () => {
    expect(statSync(process.env.AMQP_CONTROL_SOCKET ?? "").mode & 0o077).toBe(0);
  });

  it.for([
    ["--if-empty", "message", true],
    ["--if-empty", "consumer", false],
    ["--if-unused", "message", false],
    ["--if-unused", "consumer", true],
  ] as const)("delete_queue %s keeps a queue with a %s: %s", async ([flag, content, isKept]) => {
    const queue = content + flag;
    await api.fill(queue, content === "message" ? "a" : "", "shop");
    if (content === "consumer") await (await api.channel("shop")).consume(queue, () => undefined);
    const [{ status }] = await Promise.allSettled([ctl(`delete_queue ${queue} -p shop ${flag}`)]);
    expect([status, await api.has(`queues/shop/${queue}`)]).toEqual([isKept ? "rejected" : "fulfilled", isKept]);
  });

  it("purge_queue empties one queue in one virtual host", async () => {
    for (const vhost of ["%2F", "shop"]) await api.fill("jobs", "a", vhost);
    await ctl("purge_queue jobs -p shop");
    expect([await api.drain("jobs"), await api.drain("jobs", "shop")]).toEqual(["a", ""]);
  });

  it.for([
    ["add_user admin other", EXIT.software],
    ["delete_user admin", EXIT.unavailable],
    ["change_password missing new", EXIT.noUser],
    ["clear_permissions missing", EXIT.noUser],
    ["clear_permissions plain -p missing", EXIT.unavailable],
    ["clear_permissions admin -p missing", EXIT.unavailable],
    ["authenticate_user admin wrong", EXIT.data],
    ["delete_vhost missing", EXIT.data],
    ["purge_queue missing", EXIT.data],
    ["purge_queue ..", EXIT.usage],
    ["purge_queue ", EXIT.usage],
    ["delete_queue missing", EXIT.usage],
    ['set_vhost_limits {"max-queue":1}', EXIT.usage],
    ['set_vhost_limits {"max-queues":1.5}', EXIT.usage],
  ] as const)("%s exits with %i", async ([line, exitCode]) => {
    await expect(ctl(line)).rejects.toMatchObject({ exitCode });
  });

  it("accepts only a user's latest password", async () => {
    await ctl("add_user ada first");
    const { password_hash: hash, tags } = await api.get("users/ada");
    expect(tags).toEqual([]);
    await ctl(`add_user twin ${hash} --pre-hashed-password`);
    expect(await ctl("authenticate_user twin first")).toBe("Success");
    await ctl("set_user_tags ada monitoring");
    await ctl("change_password ada second");
    await expect(ctl("authenticate_user ada first")).rejects.toThrow("failed to authenticate");
    expect(await ctl("authenticate_user ada second")).toBe("Success");
    await ctl("clear_password ada");
    await expect(ctl("authenticate_user ada second")).rejects.toThrow("failed to authenticate");
    expect(await api.get("users/ada")).toMatchObject({ tags: ["monitoring"] });
    await ctl("delete_user ada");
    expect(await api.has("users/ada")).toBe(false);
  });

  it("sets and clears only the named rights, limits and policies", async () => {
    await ctl("add_user bob secret");
    const [rights, topics] = ["users/bob/permissions", "users/bob/topic-permissions"];
    const steps: [string, string, object][] = [
      ["set_permissions_globally bob c w r", rights, [{ vhost: "/" }, { vhost: "shop" }]],
      ["clear_permissions bob -p shop", rights, [{ vhost: "/", configure: "c", write: "w", read: "r" }]],
      ["set_topic_permissions bob a w r", topics, [{ exchange: "a", write: "w", read: "r" }]],
      ["set_topic_permissions bob b w r", topics, [{}, {}]],
      ["set_topic_permissions bob a w r -p shop", topics, [{}, {}, {}]],
      ["clear_topic_permissions bob a", topics, [{ exchange: "b" }, { vhost: "shop" }]],
      ["clear_topic_permissions bob", topics, [{ vhost: "shop" }]],
      ['set_user_limits bob {"max-connections":0,"max-channels":2}', "user-limits", [{ value: { "max-channels": 2 } }]],
      ["clear_user_limits bob max-channels", "user-limits", [{ value: { "max-connections": 0 } }]],
      ["clear_user_limits bob all", "user-limits", []],
      ['set_vhost_limits {"max-queues":0}', "vhost-limits", [{ value: { "max-queues": 0 } }]],
      ["set_vhost_limits {}", "vhost-limits", []],
      ['set_vhost_limits {"max-connections":9}', "vhost-limits", [{ value: { "max-connections": 9 } }]],
      ["clear_vhost_limits", "vhost-limits", []],
      [
        'set_policy p ^x {"max-length":1} --priority 2 --apply-to queues',
        "policies",
        [{ priority: 2, "apply-to": "queues" }],
      ],
      ['set_operator_policy p ^x {"max-length":1} --apply-to queues', "operator-policies", [{ name: "p" }]],
      ["clear_policy p", "policies", []],
      ["clear_operator_policy p", "operator-policies", []],
    ];
    for (const [line, path, expected] of steps) {
      await ctl(line);
      expect(await api.get(path), line).toMatchObject(expected);
    }
  });

  it.for([
    ["close_all_connections why -p shop", ["fulfilled", "rejected"]],
    ["close_all_connections why --global", ["rejected", "rejected"]],
    ["close_all_user_connections admin why", ["rejected", "rejected"]],
    ["close_all_user_connections other why", ["fulfilled", "fulfilled"]],
    ["close_connection unknown why", ["fulfilled", "fulfilled"]],
  ] as const)("after %s, requests in / and shop are %j", async ([line, expected]) => {
    const channels = [await api.channel(), await api.channel("shop")];
    await ctl(line);
    const ask = () => Promise.allSettled(channels.map(async (channel) => channel.checkExchange("amq.direct")));
    await expect.poll(async () => (await ask()).map(({ status }) => status)).toEqual(expected);
  });

  it.for([
    ["purge_queue kept", "", 0, ""],
    ["purge_queue kept --help", "", 0, "a"],
    ["purge_queue kept -p shop", "no queue", EXIT.data, "a"],
    ["purge_queue kept shop", "number of arguments", EXIT.usage, "a"],
    ["purge_queue kept --if-unused", "has no option", EXIT.usage, "a"],
    ["purge_queue kept --formatter csv", "cannot be csv", EXIT.usage, "a"],
    ["delete_queue kept --if-emty", "Unknown option", EXIT.usage, "a"],
    ["purge kept", "not supported", EXIT.usage, "a"],
    ["set_permissions plain c w", "number of arguments", EXIT.usage, "a"],
    ["set_user_tags plain one two", "", 0, "a"],
    ['set_policy low ^x {"max-length":1} --priority -1', "", 0, "a"],
    ['set_policy low ^x {"max-length":1} --priority high', "cannot be high", EXIT.usage, "a"],
  ] as const)("the program answers %s with %j and the exit code %i", async ([line, error, exitCode, left]) => {
    await api.fill("kept", "a");
    expect([...(await runProgram(line)), await api.drain("kept")]).toEqual([
      expect.stringContaining(error),
      exitCode,
      left,
    ]);
  });
});
