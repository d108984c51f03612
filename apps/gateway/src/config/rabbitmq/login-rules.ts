/**
 * The table that decides from RabbitMQ's settings who may log in. e2e/security/logins compares its results with
 * RabbitMQ's.
 */

export interface LoginFacts {
  /** AMQP_USER is set, or AMQP_AUTH has another value than `users`. */
  readonly hasOwnLogin: boolean;
  /**
   * `named`: a setting gives the default user's name, password or rights. `implied`: none does, and no other way in is
   * configured, but `guest` may log in from other machines, or the gateway replaces RabbitMQ's image.
   */
  readonly defaultUser: "named" | "implied" | "none";
  /** Whose setting names the definitions. */
  readonly loadedBy: "rabbitmq" | "gateway" | "nobody";
  /** The users in the definitions. `default`: one of them has the default user's name. */
  readonly imports: "default" | "others" | "none";
}

export interface LoginRule {
  /** `unchanged`: the gateway's own settings and the stored users decide. */
  readonly logins: "required" | "unchanged";
  /** `kept`: it is not created, but stays if an earlier start has stored it. */
  readonly defaultUser: "created" | "kept" | "ignored";
}

type Row = readonly [when: Partial<LoginFacts>, logins: LoginRule["logins"], defaultUser: LoginRule["defaultUser"]];

/** The first row that matches applies. Only the last row creates a user. */
// biome-ignore format: the columns are aligned
const TABLE: readonly Row[] = [
  // when                                         logins       default user
  [{ hasOwnLogin: true },                         "unchanged", "ignored"],
  [{ defaultUser: "none", imports: "none" },      "unchanged", "ignored"],
  [{ defaultUser: "none", loadedBy: "gateway" },  "unchanged", "ignored"],
  [{ defaultUser: "none" },                       "required",  "ignored"],
  [{ imports: "default" },                        "required",  "ignored"],
  [{ imports: "others", defaultUser: "implied" }, "required",  "ignored"],
  [{ imports: "others" },                         "required",  "kept"],
  [{ loadedBy: "rabbitmq" },                      "required",  "kept"],
  [{},                                            "required",  "created"],
];

export function findLoginRule(facts: LoginFacts): LoginRule {
  for (const [when, logins, defaultUser] of TABLE)
    if (Object.entries(when).every(([name, value]) => facts[name as keyof LoginFacts] === value))
      return { logins, defaultUser };
  throw new Error("the table of logins has no row for these settings");
}
