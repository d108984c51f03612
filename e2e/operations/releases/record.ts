/** Records a release's public names and a data directory that it wrote: `node e2e/operations/releases/record.ts NAME BUILT_CHECKOUT`. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { ApiNames } from "../../../scripts/api-names.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { serviceBusEnv, writeAmqp, writeServiceBus } from "./contents.ts";
import { FOLDER, listCommands } from "./releases.ts";

const [name, checkout] = process.argv.slice(2);
if (name === undefined || checkout === undefined)
  throw new Error("usage: node e2e/operations/releases/record.ts NAME BUILT_CHECKOUT");
const inGateway = (path: string): URL => pathToFileURL(resolve(checkout, "apps/gateway", path));
const release: typeof import("@amqp/gateway") = await import(inGateway("dist/index.js").href);
const settings = Object.values(release.SETTINGS);
const has = (setting: string): boolean => setting in release.SETTINGS;

const program = inGateway("src/cli/program.ts");
const routes = has("managementPort") ? readFileSync(inGateway("src/http/management/routes.ts"), "utf8") : "";
const lists = {
  api: new ApiNames(resolve(checkout)).list(),
  commands: has("config")
    ? listCommands((await import(program.href)).program())
    : settings.map(({ flag }) => `serve ${flag}`),
  variables: settings.map(({ env }) => env),
  "file-keys": has("config") ? settings.map(({ flag }) => flag.slice(2)).filter((key) => key !== "config") : [],
  routes: routes.match(/(?<=^ {2}")[A-Z]+ [^"]+(?=":)/gm) ?? [],
};
const folder = join(FOLDER, name);
if (existsSync(folder)) throw new Error(`${name} is already recorded`);

const dataDir = temporaryFolder("amqp-release");
const env = { ...serviceBusEnv(), AMQP_OPS_PORT: "none" };
const command = release.parseConfig(["--port", "0", "--nats-port", "0", "--data-dir", dataDir], {
  env,
  platform: process.platform,
  home: dataDir,
});
if (command.kind !== "run") throw new Error(JSON.stringify(command));
const { port = 0, stop } = await release.boot(command.config, release.createLog("warn"));
try {
  await writeAmqp(port);
  if (has("serviceBusConfig")) await writeServiceBus(port);
} finally {
  await stop();
}

mkdirSync(folder);
for (const [list, lines] of Object.entries(lists))
  writeFileSync(join(folder, `${list}.txt`), lines.map((line) => `${line}\n`).join(""));
// nats-server.conf contains the directory's path, and every start rewrites it.
execFileSync("tar", [
  "-czf",
  join(folder, "data.tar.gz"),
  "--numeric-owner",
  "--exclude=nats-server.conf",
  "-C",
  dataDir,
  ".",
]);
await releaseAll();
