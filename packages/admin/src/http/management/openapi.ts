/** The OpenAPI 3.1 document of the management API, derived from the table of routes. */
import { type JsonSchema, toJsonSchema } from "@valibot/to-json-schema";
import * as v from "valibot";
import * as shown from "./responses.ts";
import type { Route } from "./route.ts";
import { ROUTES } from "./routes/routes.ts";

const NAMED = new Map(
  Object.entries(shown).flatMap(([name, each]) => (typeof each === "function" ? [] : [[each as unknown, name]])),
);

/** A named answer becomes a reference, unless it is the one that is being defined. */
function toSchema(schema: v.GenericSchema, defined?: string): JsonSchema {
  return toJsonSchema(schema, {
    target: "draft-2020-12",
    typeMode: "input",
    // JSON Schema cannot express a limit in bytes, or a check by a function.
    errorMode: "ignore",
    overrideSchema: ({ valibotSchema }) => {
      const name = NAMED.get(valibotSchema);
      if (name !== undefined && name !== defined) return { $ref: `#/components/schemas/${name}` };
      return valibotSchema.type === "custom" ? { type: "object" } : undefined;
    },
  });
}

const json = (schema: object): object => ({ content: { "application/json": { schema } } });

function toSuccess(method: string, returns: Route["returns"]): object {
  if (returns === undefined && method !== "GET")
    return { "2XX": { description: "Success: 201 if the object was created, otherwise 204" } };
  return { 200: { description: "Success", ...json(returns === undefined ? {} : toSchema(returns)) } };
}

function toOperation({
  method,
  parts,
  access,
  summary = "As in RabbitMQ",
  body,
  returns,
  options = v.object({}),
}: Route): object {
  const names = parts.filter((part) => part.startsWith(":")).map((part) => part.slice(1));
  return {
    operationId: [method.toLowerCase(), ...parts].join("-").replaceAll(":", "by-"),
    tags: [parts[0]],
    summary,
    description: `A stored user needs the tag ${access.tags.join(" or ")}.`,
    parameters: [
      ...names.map((name) => ({ name, in: "path", required: true, schema: { type: "string" } })),
      ...Object.entries(toSchema(options).properties ?? {}).map(([name, schema]) => ({ name, in: "query", schema })),
    ],
    requestBody: body && json(toSchema(body)),
    responses: { ...toSuccess(method, returns), default: { $ref: "#/components/responses/error" } },
  };
}

const paths: Record<string, object> = {};
for (const route of ROUTES) {
  const path = `/${route.parts.join("/").replace(/:(\w+)/g, "{$1}")}`;
  paths[path] = { ...paths[path], [route.method.toLowerCase()]: toOperation(route) };
}
const error = {
  description: "Failure",
  ...json(toSchema(v.object({ error: v.optional(v.string()), reason: v.string() }))),
};

export const OPENAPI: object = {
  openapi: "3.1.0",
  // The document needs no login, so it does not reveal the product's version.
  info: { title: "amqp-gateway management API", version: "1" },
  externalDocs: { description: "RabbitMQ's routes", url: "https://www.rabbitmq.com/docs/http-api-reference" },
  servers: [{ url: "/api" }],
  security: [{ basic: [] }, { bearer: [] }],
  paths,
  components: {
    securitySchemes: { basic: { type: "http", scheme: "basic" }, bearer: { type: "http", scheme: "bearer" } },
    responses: { error },
    schemas: Object.fromEntries([...NAMED].map(([schema, name]) => [name, toSchema(schema as v.GenericSchema, name)])),
  },
};
