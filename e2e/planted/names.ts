// Faults by which a request reaches an object that it does not name.
import type { Faults } from "./fault.ts";

export const NAME_FAULTS: Faults = {
  "path-resolves-dots": {
    patches: [["packages/admin/src/http/target.ts", "return { pathname,", "return { pathname: parsed.pathname,"]],
    file: "e2e/management/reports.test.ts",
    title: "takes a dot in a path for a name",
    failure: "the queue named contents",
  },
};
