/** Shows how to connect in each protocol, and sends a first message. It is also the overview of an empty broker. */
import type { ComponentChildren, JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { type ExchangeInNats, type Overview, pathOf, send } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { find } from "../api/changes.ts";
import { useLive } from "../api/live.ts";
import { Waiting } from "../components/table.tsx";
import { Action } from "../dialogs/action.tsx";
import { Field } from "../dialogs/fields.tsx";
import { vhostNamed } from "../dialogs/owners.ts";
import { linkTo } from "../route.ts";

const EMULATOR_KEY = "SharedAccessKeyName=RootManageSharedAccessKey;SharedAccessKey=SAS_KEY_VALUE";

export function GetStarted({ vhost }: { readonly vhost: string }): JSX.Element {
  const { servicebus, read_only: isReadOnly } = useCapabilities();
  const overview = useLive<Pick<Overview, "listeners">>("overview?columns=listeners", 0);
  const auth = useLive<{ readonly mode: string }>("auth", 0);
  const me = useLive<{ readonly name: string }>("whoami", 0);
  const nats = useLive<ExchangeInNats>(pathOf("exchanges", vhost, "amq.default", "nats"), 0);
  if (!overview.data || !auth.data || !me.data) return <Waiting error={overview.error ?? auth.error ?? me.error} />;
  const isOpen = auth.data.mode === "none";
  const login = isOpen ? "guest:guest" : `${encodeURIComponent(me.data.name)}:PASSWORD`;
  const ports = overview.data.listeners
    .filter(({ protocol }) => protocol.startsWith("amqp"))
    .map(({ protocol, ip_address: ip, port }) => ({
      isTls: protocol === "amqp/ssl",
      address: `${hostOf(ip)}:${port}`,
    }));
  const urls = ports.map(({ isTls, address }) => `${isTls ? "amqps" : "amqp"}://${login}@${address}`);
  const key = isOpen ? EMULATOR_KEY : "SharedAccessKeyName=NAME;SharedAccessKey=KEY";
  return (
    <>
      {!isReadOnly && <FirstMessage vhost={vhost} />}
      <section>
        <h2>Connect a client</h2>
        <div class="card protocols">
          <Protocol name="AMQP 0-9-1" strings={urls.map((url) => `${url}/${pathOf(vhost)}`)}>
            For RabbitMQ clients such as amqplib, pika and Spring AMQP.
          </Protocol>
          <Protocol name="AMQP 1.0" strings={urls}>
            For rhea, Qpid Proton and Qpid JMS. A queue's address is <code>/queues/NAME</code>.
            {vhost !== "/" && ` Set the connection's hostname to vhost:${vhost}.`}
          </Protocol>
          {nats.data && (
            <Protocol name="NATS" strings={[`nats publish --jetstream ${nats.data.subject}.hello "Hello, world!"`]}>
              For NATS clients, which connect to the gateway's NATS server. This command publishes to the queue hello.
              The NATS tab of an exchange shows its subject and its outlets.
            </Protocol>
          )}
          {servicebus && (
            <Protocol
              name="Azure Service Bus"
              strings={ports.map(
                ({ isTls, address }) => `Endpoint=sb://${address};${key}${isTls ? "" : ";UseDevelopmentEmulator=true"}`,
              )}
            >
              For Microsoft's SDKs.{" "}
              {isOpen
                ? "This development key works on the gateway's machine, unless you have set AMQP_SERVICEBUS_KEYS."
                : "Replace NAME and KEY with a key from AMQP_SERVICEBUS_KEYS."}
            </Protocol>
          )}
        </div>
        <p class="faint">
          {!isOpen && "Replace PASSWORD with your password or token. "}
          If the gateway runs in a container or behind a load balancer, use its published host and port.
        </p>
      </section>
    </>
  );
}

function hostOf(ip: string): string {
  if (ip === "0.0.0.0" || ip === "::") return location.hostname;
  return ip.includes(":") ? `[${ip}]` : ip;
}

function Protocol(props: { name: string; strings: readonly string[]; children: ComponentChildren }): JSX.Element {
  return (
    <section aria-label={props.name}>
      <h3>{props.name}</h3>
      <p class="faint">{props.children}</p>
      {props.strings.map((text) => (
        <Copyable key={text} text={text} />
      ))}
    </section>
  );
}

function Copyable({ text }: { readonly text: string }): JSX.Element {
  const code = useRef<HTMLElement>(null);
  const [label, setLabel] = useState("Copy");
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setLabel("Copied");
    } catch {
      // Browsers offer the clipboard API only over HTTPS and on localhost.
      if (code.current !== null) getSelection()?.selectAllChildren(code.current);
      setLabel(document.execCommand("copy") ? "Copied" : "Selected");
    }
  };
  return (
    <div class="copyable">
      <code ref={code}>{text}</code>
      <button type="button" aria-live="polite" onClick={() => void copy()} onBlur={() => setLabel("Copy")}>
        {label}
      </button>
    </div>
  );
}

function FirstMessage({ vhost }: { readonly vhost: string }): JSX.Element {
  return (
    <section class="card welcome">
      <div>
        <h2>Try the broker</h2>
        <p class="faint">Create a queue and publish a message from this page, or connect your application.</p>
      </div>
      <Action
        label="Send a first message"
        title="Send a first message"
        verb="Send"
        owners={[vhostNamed(vhost)]}
        needs={[[vhost, "write", "amq.default"]]}
        isPrimary
        run={async (form) => {
          const queue = form.text("queue");
          const path = pathOf("queues", vhost, queue);
          if ((await find(`${path}?columns=name`)) === undefined) await send("PUT", path, { durable: true });
          await send("POST", pathOf("exchanges", vhost, "amq.default", "publish"), {
            routing_key: queue,
            properties: { delivery_mode: 2 },
            payload: form.text("payload"),
            payload_encoding: "string",
          });
          location.hash = linkTo("queues", vhost, queue, "messages");
          return `Published the message to the queue ${queue}.`;
        }}
      >
        <Field name="queue" label="Queue" value="hello" hint="The queue is created if it does not exist." isRequired />
        <Field name="payload" label="Payload" value="Hello, world!" rows={3} />
      </Action>
    </section>
  );
}
