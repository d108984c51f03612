import * as fc from "fast-check";
import { expect, it } from "vitest";
import { refuseAccess, refuseTopic } from "../src/ports/needs.ts";

it("a refusal names right, resource, virtual host and user within a reply text, however long they are", async () => {
  const name = fc.string({ unit: fc.constantFrom("a", "é", "😀"), minLength: 1, maxLength: 255, size: "max" });
  await fc.assert(
    fc.property(name, name, name, name, (resource, other, user, vhost) => {
      const need = { right: "configure", kind: "exchange", name: resource } as const;
      const principal = { user, vhost };
      for (const { text } of [
        refuseAccess(need, principal),
        refuseAccess(need, principal, other),
        refuseTopic("write", resource, other, principal),
      ]) {
        expect(Buffer.byteLength(`ACCESS_REFUSED - ${text}`)).toBeLessThanOrEqual(255);
        expect(text).toMatch(/^\w+ access to \w+ '.+' in vhost '.+' refused for user '.+'$/u);
      }
    }),
  );
});
