// Runs the built program once for each message of run.ts. Only main.js is evaluated again; the packages stay loaded.
const MAIN = new URL("../../../apps/gateway/dist/main.js", import.meta.url);
let runs = 0;

process.on("message", async (message) => {
  const { args, env, endMarker } = JSON.parse(String(message));
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, env);
  process.argv = [...process.argv.slice(0, 2), ...args];
  await import(`${MAIN}?run=${runs++}`);
  // A command ends when its own process would exit, so one that leaves a socket or a timer behind hangs here too.
  process.channel?.unref();
  process.once("beforeExit", () => {
    process.channel?.ref();
    process.stdout.removeAllListeners("error");
    for (const stream of [process.stdout, process.stderr]) stream.write(`${endMarker}${process.exitCode ?? 0}\n`);
    process.exitCode = 0;
  });
});
