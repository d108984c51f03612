// Clients behind one address, as behind a load balancer, while some of them fail to log in.
import { expect, it } from "vitest";
import { login } from "../harness/amqplib/logins.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { connectTo } from "../harness/rhea/links.ts";

it("neither an outdated password nor guesses at another user lock a client out", async () => {
  const gateway = await bootGateway({ args: ["--user", "app:new", "--management-port", "0"] });
  const { port } = gateway;
  const times = <T>(count: number, attempt: (n: number) => Promise<T>) =>
    Array.from({ length: count }, (_, n) => attempt(n));
  const whoami = (as: string) => new Http(managementUrl(gateway), as).ask("GET", "whoami");
  await Promise.allSettled([
    ...times(10, () => login(port, { user: "app", password: "old" })),
    ...times(10, () => whoami("app:old")),
    ...times(5, (n) => login(port, { user: "other", password: `guess${n}` })),
  ]);
  await Promise.all(times(20, () => login(port, { user: "app", password: "new" })));
  await Promise.all(times(10, () => connectTo(port, { username: "app", password: "new" })));
  expect((await whoami("app:new")).status).toBe(200);
});
