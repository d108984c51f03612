/** The troubles of `amqp-gateway status`: their count in the header, and a block for each that links to its cause. */
import { type Context, createContext, type JSX } from "preact";
import { useContext } from "preact/hooks";
import type { Trouble as Finding, Status } from "./api.ts";
import { type Live, useLive } from "./live.ts";
import { linkTo } from "./route.ts";
import { Trouble } from "./table.tsx";
import { count } from "./words.ts";

const POLL_INTERVAL_MS = 5_000;
/** Further troubles of one kind are folded away. */
const MAX_OPEN_OF_KIND = 5;

type Link = readonly [text: string, address: string];

export function useHealth(isOffered: boolean): Live<Status> {
  return useLive<Status>(isOffered ? "status" : undefined, POLL_INTERVAL_MS);
}

export const TroublesContext: Context<readonly Finding[]> = createContext<readonly Finding[]>([]);

/** A badge for each kind of trouble that the object with these labels has or causes. */
export function TroubleMarks({ of }: { readonly of: Finding["labels"] }): JSX.Element {
  const isOwn = (labels: Finding["labels"]): boolean => Object.keys(of).every((key) => labels[key] === of[key]);
  const marks = useContext(TroublesContext).flatMap(({ kind, labels, causes }) =>
    isOwn(labels) ? titleOf(kind) : causes?.some(isOwn) ? "fills the storage" : [],
  );
  return (
    <>
      {[...new Set(marks)].map((mark) => [
        " ",
        <span key={mark} class="badge warn">
          {mark}
        </span>,
      ])}
    </>
  );
}

export function HealthCount({ health: { data, error } }: { readonly health: Live<Status> }): JSX.Element | null {
  if (data === undefined && error === undefined) return null;
  const { troubles = [] } = data ?? {};
  const critical = troubles.filter(({ severity }) => severity === "critical").length;
  const warnings = troubles.length - critical;
  const parts = [
    ...(critical > 0 ? [`${count(critical)} critical`] : []),
    ...(warnings > 0 ? [`${count(warnings)} ${warnings === 1 ? "warning" : "warnings"}`] : []),
  ];
  const level = error !== undefined || critical > 0 ? "bad" : warnings > 0 ? "warn" : "good";
  const text = error === undefined ? parts.join(", ") || "healthy" : "health unknown";
  const short = error !== undefined ? "?" : troubles.length === 0 ? "ok" : `! ${count(troubles.length)}`;
  return (
    <a class={`badge health ${level}`} href={linkTo("")} title={text} data-short={short}>
      <span>{text}</span>
    </a>
  );
}

interface HealthProps {
  readonly health: Live<Status>;
  /** The parts of the view's address. */
  readonly place: readonly string[];
}

/** The overview has all troubles. Another view has the critical ones, and those that link to it. */
export function Health({ health: { data, error }, place }: HealthProps): JSX.Element | null {
  const isOverview = place[0] === "";
  if (error !== undefined) return isOverview ? <Trouble error={`The health is unknown: ${error}`} /> : null;
  if (data === undefined) return isOverview ? <p class="faint">Checking the health…</p> : null;
  const here = linkTo(...place);
  const shown = data.troubles.filter(
    (each) =>
      isOverview ||
      each.severity === "critical" ||
      linksOf(each).some(([, address]) => address.replace("?part=dead", "") === here || address === location.hash),
  );
  if (shown.length === 0) return isOverview ? <p class="faint">No trouble was found.</p> : null;
  const kinds = [...new Set(shown.map(({ kind }) => kind))];
  return (
    <div class="troubles">
      {kinds.map((kind) => {
        const blocks = shown
          .filter((each) => each.kind === kind)
          .map((each) => <Block key={JSON.stringify([each.labels, each.connection])} trouble={each} here={here} />);
        const folded = blocks.splice(MAX_OPEN_OF_KIND);
        return [
          blocks,
          folded.length > 0 && (
            <details key={kind}>
              <summary>
                {count(folded.length)} more: {titleOf(kind)}
              </summary>
              {folded}
            </details>
          ),
        ];
      })}
    </div>
  );
}

function Block({ trouble, here }: { readonly trouble: Finding; readonly here: string }): JSX.Element {
  const { severity, kind, text, remedy } = trouble;
  const links = linksOf(trouble).filter(([, address]) => address !== here && address !== location.hash);
  return (
    <article class={severity}>
      <p class="heading">
        <span class="severity">{severity}</span> <strong>{titleOf(kind)}</strong>
      </p>
      <p>{text}</p>
      <p>
        <span class="faint">Remedy:</span> {remedy}
      </p>
      {links.length > 0 && (
        <p class="links">
          {links.map(([name, address]) => (
            <a key={address} href={address}>
              {name}
            </a>
          ))}
        </p>
      )}
    </article>
  );
}

const titleOf = (kind: string): string => kind.replaceAll("-", " ").replace(/^nats/, "NATS");

/** A connection's name begins with its address and a space. */
export function linkToPeer(vhost: string, peer: string): string {
  return `${linkTo("connections", vhost)}?${new URLSearchParams({ name: `${peer} ` })}`;
}

function linksOf({ kind, labels, connection, causes = [] }: Finding): readonly Link[] {
  const { vhost = "/", queue, exchange, entity, shovel, user } = labels;
  const links: Link[] = [];
  if (queue !== undefined) links.push([`Queue ${queue}`, linkTo("queues", vhost, queue)]);
  if (exchange !== undefined) links.push([`Exchange ${exchange}`, linkTo("exchanges", vhost, exchange)]);
  if (entity !== undefined)
    links.push([
      `Entity ${entity}`,
      linkTo("servicebus", entity) + (kind === "dead-letters-growing" ? "?part=dead" : ""),
    ]);
  for (const { vhost = "/", queue, entity } of causes) {
    if (queue !== undefined) links.push([`Queue ${queue}`, linkTo("queues", vhost, queue)]);
    if (entity !== undefined) links.push([`Entity ${entity}`, linkTo("servicebus", entity)]);
  }
  if (shovel !== undefined) links.push([`Shovel ${shovel}`, linkTo("shovels", vhost)]);
  if (user !== undefined) links.push([`User ${user}`, linkTo("admin")]);
  if (connection !== undefined)
    links.push([`Connection ${connection.peer}`, linkToPeer(connection.vhost, connection.peer)]);
  if (/^(storage|stream|copies)-/.test(kind)) links.push(["Storage", linkTo("storage")]);
  if (kind === "replicated-queues")
    links.push(["Longest queues", `${linkTo("queues", vhost)}?all=1&sort=messages_ready&down=1`]);
  return links;
}
