/** Exports and imports the definitions, and says what an export leaves out and what an import has changed. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { read, send } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { deletedBy } from "../api/changes.ts";
import { failureOf } from "../api/live.ts";
import { Trouble } from "../components/table.tsx";
import { Confirm } from "../dialogs/confirm.tsx";
import { Check, Field, Form } from "../dialogs/fields.tsx";
import { importStake } from "../dialogs/stakes/policies.ts";
import { download } from "../download.ts";

export function Definitions(): JSX.Element {
  const [outcome, setOutcome] = useState<{ readonly error?: string; readonly result?: string }>({});
  const { tags, read_only: isReadOnly } = useCapabilities();
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = new Form(event.currentTarget as HTMLFormElement);
    setOutcome({});
    exportFile(form.flag("secrets")).then(
      (result) => setOutcome({ result }),
      (failure) => setOutcome({ error: failureOf(failure) }),
    );
  };
  return (
    <section class="card">
      <h2>Back up or copy the configuration</h2>
      <p>
        A definitions file contains the exchanges, queues, bindings, policies, shovels and users in RabbitMQ's format,
        and the Service Bus entities. It contains no messages.
      </p>
      {tags.includes("administrator") ? (
        <form class="tools" onSubmit={submit}>
          <button type="submit">Export</button>
          {!isReadOnly && <Check name="secrets" label="Include secrets, such as the shovels' passwords" />}
        </form>
      ) : (
        <p>Exporting and importing need the tag administrator.</p>
      )}
      <p role="status">{outcome.result}</p>
      <Trouble error={outcome.error} />
      <Confirm
        label="Import"
        heading="Import"
        what="definitions"
        verb="Import"
        tag="administrator"
        stake={(form) => importStake(form.file("file"))}
        run={(form) => importFile(form.file("file"))}
      >
        <p>
          Users, permissions, policies and shovels of the same name are replaced, and a lower length limit deletes
          messages. If any item is refused, nothing is imported.
        </p>
        <Field name="file" label="File" type="file" isRequired />
      </Confirm>
    </section>
  );
}

async function exportFile(hasSecrets: boolean): Promise<string> {
  const response = await read(`definitions?secrets=${hasSecrets}`);
  download("definitions.json", JSON.stringify(await response.json(), undefined, 2));
  return `Exported the definitions.${notesIn(response, "export-notes")}`;
}

async function importFile(file: Blob): Promise<string> {
  const response = await send("POST", "definitions", file);
  const counts = `${response.headers.get("import-created")} created, ${response.headers.get("import-replaced")} replaced`;
  return `Imported the definitions. Items: ${counts}.${deletedBy(response)}${notesIn(response, "import-notes")}`;
}

function notesIn({ headers }: Response, name: string): string {
  const notes = headers.get(name)?.replace(/\\u([\da-f]{4})/g, (_, code) => String.fromCharCode(Number(`0x${code}`)));
  return notes === undefined ? "" : ` Notes: ${notes}`;
}
