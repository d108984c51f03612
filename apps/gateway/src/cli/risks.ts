/** The risks of a gateway's own settings, for `check`: exposed listeners, well-known keys and certificates. */
import { expiryWarning, readCertificate } from "../boot/certificate/certificate.ts";
import { readConfig } from "../config/config.ts";
import type { Machine } from "../config/folders.ts";
import type { Gathered } from "../config/gather.ts";
import type { Note } from "../nats/check.ts";

/** Only warns: `check` may run with other settings than the gateways have. */
export async function noteRisks(given: Gathered, machine: Machine, note: Note): Promise<void> {
  try {
    const { warnings, serviceBus, tls, management } = readConfig(given, machine);
    for (const warning of warnings) note("warning", "settings", warning);
    if (serviceBus?.emulatorKey !== undefined && serviceBus.keysFile === undefined) {
      const remedy = "set AMQP_SERVICEBUS_KEYS, and unset AMQP_SERVICEBUS_EMULATOR_KEY";
      note("warning", "Service Bus", `the emulator's well-known key is offered to other machines: ${remedy}`);
    }
    for (const files of [tls, management?.tls]) {
      // A development certificate renews itself.
      if (files === undefined || files.development !== undefined) continue;
      const warning = expiryWarning(await readCertificate(files));
      if (warning !== undefined) note("warning", files.cert.from, warning);
    }
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    note("warning", "settings", `a gateway would not start: ${error.message}`);
  }
}
