/** The emulator's mode accepts any key, so it must give way to every login that the operator has configured. */
import { expect, it } from "vitest";
import { withEmulatorSettings } from "../../src/config/servicebus/emulator.ts";

const serviceBusEmulator = { text: "1", from: "AMQP_SERVICEBUS_EMULATOR" };
const auth = { text: "none", from: "AMQP_AUTH" };

it("applies without logins", () => {
  expect(withEmulatorSettings({ serviceBusEmulator, auth }, {})).toMatchObject({
    given: { serviceBusEmulator },
    warnings: [],
  });
});

it.each([
  ["serviceBusKeys", "keys.json"],
  ["auth", "users"],
  ["auth", "jwt"],
  ["auth", "nats"],
  ["serviceBus", "0"],
])("has no effect beside %s=%s", (name, text) => {
  const others = { auth, [name]: { text, from: "OTHER" } };
  expect(withEmulatorSettings({ serviceBusEmulator, ...others }, {})).toEqual({
    given: others,
    warnings: ["AMQP_SERVICEBUS_EMULATOR has no effect because of OTHER"],
  });
});
