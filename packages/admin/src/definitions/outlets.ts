/** The outlets of a definitions file, which are parameters of their virtual host under both profiles. */
import { checkOutlet, OUTLET_COMPONENT } from "@amqp/core/ports";
import type { Management } from "@amqp/protocols";
import { InvalidInput, parse } from "../input/fields.ts";
import { OutletValue, toOutlet, toOutletValue } from "../outlets/outlets.ts";
import type { ParameterDefinition } from "./format.ts";
import { refusedStep, type Step } from "./step.ts";

export function isOutlet({ component }: ParameterDefinition): boolean {
  return component === OUTLET_COMPONENT;
}

export function exportOutlets(vhost: string, { inspector }: Management): readonly ParameterDefinition[] {
  const outlets = inspector.nats.outlets();
  return outlets.map((each) => ({ vhost, component: OUTLET_COMPONENT, name: each.name, value: toOutletValue(each) }));
}

/** An outlet that has lost its consumer counts as present: an import at each start must not hide the gap. */
export function planOutlets(parameters: readonly ParameterDefinition[], management: Management): readonly Step[] {
  const known = [...management.inspector.nats.outlets()];
  return parameters.filter(isOutlet).map(({ vhost, name, value }): Step => {
    const label = `outlet ${name} in vhost ${vhost}`;
    try {
      const outlet = toOutlet(name, parse(OutletValue, Object(value)));
      const problem = checkOutlet(outlet, known);
      if (problem !== undefined) return refusedStep(label, problem);
      const state = known.some((each) => each.name === name) ? "present" : "new";
      known.push(outlet);
      return { name: label, details: "", state, audit: toOutletValue(outlet), run: () => management.setOutlet(outlet) };
    } catch (error) {
      if (error instanceof InvalidInput) return refusedStep(label, error.message);
      throw error;
    }
  });
}
