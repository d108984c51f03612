/** What this gateway serves and this user may do. The API enforces it; the page only leaves out what would be refused. */
import { createContext } from "preact";
import { useContext } from "preact/hooks";

export interface Capabilities {
  readonly read_only: boolean;
  readonly tags: readonly string[];
  readonly users: boolean;
  readonly policies: boolean;
  readonly storage: boolean;
  readonly check: boolean;
  readonly status: boolean;
  readonly servicebus: boolean;
}

export const NO_CAPABILITIES: Capabilities = {
  read_only: true,
  tags: [],
  users: false,
  policies: false,
  storage: false,
  check: false,
  status: false,
  servicebus: false,
};

export const CapabilitiesContext = createContext<Capabilities>(NO_CAPABILITIES);

export function useCapabilities(): Capabilities {
  return useContext(CapabilitiesContext);
}
