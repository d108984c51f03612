/** Every HTTP route has a row in the table that e2e/security/doors.test.ts tries. */

import { MANAGEMENT_ROUTES, PAGE_FILES, type SERVICE_BUS_ROUTES } from "@amqp/harness/door-routes.ts";
import { expect, expectTypeOf, it } from "vitest";
import { FILES } from "../src/http/management/page.ts";
import { route } from "../src/http/management/route.ts";
import { ROUTE_NAMES } from "../src/http/management/routes/routes.ts";
import type { Resource } from "../src/http/servicebus/resource.ts";
import type { RestRoute } from "../src/http/servicebus/rest.ts";

it("a route without an access rule does not compile", () => {
  // @ts-expect-error The second argument must be the rule.
  expectTypeOf(route).toBeCallableWith("GET open", () => ({ status: 204 }));
  expectTypeOf(route).parameter(1).toHaveProperty("tags");
});

it("the table of doors has a row for each route", () => {
  expect(Object.values(MANAGEMENT_ROUTES).flat().sort()).toEqual([...ROUTE_NAMES].sort());
  expect(PAGE_FILES).toEqual(Object.keys(FILES));
  // Service Bus has no list of routes at run time: the type check compares its kinds.
  expectTypeOf<keyof typeof SERVICE_BUS_ROUTES>().toEqualTypeOf<Resource["kind"] | RestRoute["kind"]>();
});
