/** Node.js's `homedir` throws for a user id that has neither `HOME` nor an entry in /etc/passwd. */
import { expect, it, onTestFinished } from "vitest";
import { Program } from "../program.ts";

const WITHOUT_HOME = `
  import os from "node:os";
  import { syncBuiltinESMExports } from "node:module";
  os.homedir = () => { throw new Error("uv_os_homedir returned ENOENT"); };
  syncBuiltinESMExports();`;

it("a user without a home folder can run a command", async () => {
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(WITHOUT_HOME)}` };
  const program = new Program(["config", "--data-dir", "chosen-folder"], env);
  onTestFinished(() => program.kill());
  expect(await program.ended, program.text).toBe(0);
  expect(program.text).toContain("chosen-folder");
});
