/** Reads the SASL mechanisms that clients may use. */
import { SASL_MECHANISMS } from "@amqp/admin/rabbitmq-plugins";
import type { Gathered } from "../sources/gather.ts";
import { bad, list } from "../sources/values.ts";

/** Other names are left out, as RabbitMQ leaves out those without a plugin. @throws BadSetting */
export function readMechanisms({ authMechanisms: given, certificateLogin }: Gathered): {
  readonly mechanisms?: readonly string[];
} {
  if (given === undefined) return {};
  const served = SASL_MECHANISMS.filter((name) => name !== "EXTERNAL" || certificateLogin !== undefined);
  const mechanisms = list(given);
  if (mechanisms.some((name) => served.includes(name))) return { mechanisms };
  throw bad(given, "leaves no way to log in", {
    instead: "list PLAIN, or EXTERNAL together with AMQP_CERTIFICATE_LOGIN",
  });
}
