/** The fields of an audit line for a purge or deletion over AMQP. They name it as the management API's route does. */

/** `part`: `contents` for a purge. */
export function deletionOf(kind: "queues" | "exchanges", vhost: string, name: string, ...part: string[]): object {
  return {
    audit: "DELETE",
    object: [kind, vhost, name, ...part].map((each) => encodeURIComponent(Buffer.from(each).toString())).join("/"),
  };
}
