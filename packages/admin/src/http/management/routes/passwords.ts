/** The route that hashes a password for a definitions file. */

import { hashPassword } from "@amqp/protocols";
import * as v from "valibot";
import { text } from "../../../input/fields.ts";
import { ADMIN } from "../access.ts";
import { ok } from "../answer.ts";
import { type Route, route } from "../route.ts";

export const PASSWORD_ROUTES: readonly Route[] = [
  route("POST auth/hash_password", ADMIN, {
    body: v.object({ password: text }),
    returns: v.object({ ok: v.string() }),
    audit: false,
    run: ({ body }) => ok({ ok: hashPassword(body.password) }),
  }),
];
