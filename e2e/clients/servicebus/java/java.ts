// Runs a Java source file with the libraries that install.sh has put beside it.
import { execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { own, temporaryFolder } from "../../../harness/owned.ts";
import { missing } from "../../../harness/script.ts";

export interface JavaProgram {
  /** Writes a line, if one is given, and resolves to the next line of the output. */
  next(line?: string): Promise<string>;
  stop(): void;
}

export function missingJava(source: URL): string | undefined {
  return missing("Java's libraries", ["test", "-d", fileURLToPath(new URL(".packages", source))]);
}

/** The options by which Java trusts a gateway's development certificate. */
export function trusting(dataDir: string): readonly string[] {
  const store = join(temporaryFolder("amqp-trust"), "trust.p12");
  execFileSync(
    "keytool",
    ["-importcert", "-noprompt", "-file", join(dataDir, "tls", "ca.pem"), "-keystore", store, "-storepass", "changeit"],
    { stdio: "ignore" },
  );
  return [`-Djavax.net.ssl.trustStore=${store}`, "-Djavax.net.ssl.trustStorePassword=changeit"];
}

/** @param file the program to run in place of `source`, with the same libraries */
export function startJava(
  source: URL,
  connection: string,
  options: readonly string[] = [],
  file: string = fileURLToPath(source),
): JavaProgram {
  const libraries = fileURLToPath(new URL(".packages/*", source));
  const child = spawn("java", ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", libraries, ...options, file], {
    env: { ...process.env, CONNECTION: connection },
  });
  own(child);
  let errors = "";
  child.stderr.on("data", (chunk: Buffer) => {
    errors += chunk.toString();
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    stop: () => void child.kill("SIGKILL"),
    async next(line) {
      if (line !== undefined) child.stdin.write(`${line}\n`);
      const { done, value } = await lines.next();
      if (done) throw new Error(`the program has ended:\n${errors}`);
      return value;
    },
  };
}
