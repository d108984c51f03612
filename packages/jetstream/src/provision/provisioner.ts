/** Applies the provisioning rules: the only code that creates or updates a stream. */

import { Code, hasCode, isRejection, isUnavailable, unless } from "../api/errors.ts";
import type { StreamApi } from "../api/requests.ts";
import {
  type AccountLimits,
  foreignOwner,
  initialSettings,
  ownerOf,
  planStream,
  type StreamChange,
  type StreamPlan,
  type StreamSettings,
  type StreamSnapshot,
  type StreamSpec,
} from "./rules.ts";

/** A stream cannot be used. The message is one line that names the remedy. */
export class StreamRefused extends Error {}

/** A stream and the result of the rules for it. */
export interface StreamSurvey extends StreamPlan {
  /** Undefined: the stream does not exist. */
  readonly present: StreamSnapshot | undefined;
}

/** If NATS refuses one of these changes, provisioning fails; any other refusal is a warning. */
const REQUIRED_SETTINGS: readonly string[] = [
  "retention",
  "num_replicas",
  "allow_msg_ttl",
  "subject_delete_marker_ttl",
];

/** Reads, creates and updates streams by the provisioning rules. */
export class Provisioner {
  readonly #api: StreamApi;
  readonly #report: (level: "info" | "warn", line: string) => void;

  constructor(api: StreamApi, report: (level: "info" | "warn", line: string) => void = () => undefined) {
    this.#api = api;
    this.#report = report;
  }

  /** Inspects the stream and the account, and changes nothing. */
  async survey(spec: StreamSpec): Promise<StreamSurvey> {
    const account = await this.#api<AccountLimits>("INFO");
    const present = await this.read(spec.name);
    if (present !== undefined) return { ...planStream(spec, present, account), present };
    const refusal = await this.#overlap(spec);
    return { ...(refusal !== undefined && { refusal }), changes: [], warnings: [], hazards: [], present };
  }

  /** Creates the stream unless it exists. {@link update} tells whether it is usable. */
  async create(spec: StreamSpec): Promise<void> {
    if ((await this.read(spec.name)) !== undefined) return;
    try {
      await this.#api(`STREAM.CREATE.${spec.name}`, initialSettings(spec, await this.#api("INFO")));
      this.#report("info", `created the ${spec.label}`);
    } catch (error) {
      // Another gateway was faster.
      if (!hasCode(error, Code.streamNameInUse, Code.subjectsOverlap)) throw error;
    }
  }

  /**
   * Makes the changes that the rules ask for, or those of the `only` settings; resolves to the stream afterwards.
   * @throws StreamRefused
   */
  async update(spec: StreamSpec, only?: readonly string[]): Promise<StreamSnapshot> {
    // One by one, so that a refused change does not prevent the others. An update replaces the whole configuration, so
    // each starts from a fresh read.
    const tried = new Set<string>();
    for (;;) {
      const { present, refusal, changes } = await this.survey(spec);
      if (refusal !== undefined) throw new StreamRefused(refusal);
      if (present === undefined) throw new StreamRefused(`${spec.label} was deleted meanwhile: start again`);
      const change = changes.find(({ setting }) => !tried.has(setting) && (only?.includes(setting) ?? true));
      if (change === undefined) return present;
      tried.add(change.setting);
      await this.#change(spec, present.config, change);
    }
  }

  async #change(
    { name, label }: StreamSpec,
    config: StreamSettings,
    { setting, update, text }: StreamChange,
  ): Promise<void> {
    try {
      await this.#api(`STREAM.UPDATE.${name}`, { ...config, ...update });
      this.#report("info", `${label}: ${setting} changed ${text}`);
    } catch (error) {
      if (!isRejection(error) || isUnavailable(error) || REQUIRED_SETTINGS.includes(setting)) throw error;
      this.#report("warn", `${label}: ${setting} could not be changed ${text}: ${(error as unknown as Error).message}`);
    }
  }

  /** The refusal if another stream has the subjects. */
  async #overlap({ name, subject }: StreamSpec): Promise<string | undefined> {
    const { streams } = await this.#api<{ streams: readonly string[] | null }>("STREAM.NAMES", { subject });
    const other = streams?.find((each) => each !== name);
    if (other === undefined) return undefined;
    const owner = ownerOf((await this.read(other))?.config ?? {});
    if (owner !== undefined) return foreignOwner(`stream ${other}, which takes ${subject},`, owner);
    return (
      `another stream already takes part of ${subject} (${other}): if a gateway created it, use that gateway's ` +
      "AMQP_STREAM and AMQP_BUCKET; otherwise use another NATS account"
    );
  }

  /** Reads a stream's description. Undefined if the stream does not exist. */
  async read(name: string): Promise<StreamSnapshot | undefined> {
    return await unless(this.#api<StreamSnapshot>(`STREAM.INFO.${name}`), Code.streamNotFound);
  }
}
