/**
 * The injector for `faultKind: Probe`, which measures instead of disturbing. It runs one probe of a
 * StatusCheck or GameDay, from this node or from a pod on it.
 */

import { destinationOf, type ProbeOrder } from '../../kinds/probes.ts';
import type { Injector, InjectorContext } from '../injector.ts';
import { type CheckResult, connectAndCheck } from '../probes/checks.ts';
import { Sampler } from '../probes/sampler.ts';

type Probing = { readonly sampler: Sampler; readonly latest: { context: InjectorContext } };

/**
 * The running probes, keyed by the abort signal of their Injection. Unlike a fault, a probe changes
 * nothing that must be undone, so it can live in this process's memory. While this process
 * restarts, the probe's other probers keep sampling.
 */
const probings = new WeakMap<AbortSignal, Probing>();

export const probeInjector: Injector = {
  async inject(context) {
    const { clock, signal, spec, targets } = context;
    const known = probings.get(signal);
    if (known !== undefined) known.latest.context = context;
    // If the probe's pod does not run here, nothing is reported, and the leader replaces this
    // prober.
    else if (targets.length > 0) {
      const latest = { context };
      let turn = 0;
      const perform = (inner: AbortSignal) => sample(latest.context, turn++, inner);
      const sampler = new Sampler({ clock, signal, perform }, spec.fault as ProbeOrder);
      probings.set(signal, { sampler, latest });
    }
    return targets.map(({ id, selectorKey }) => ({ id, selectorKey, phase: 'Injected' }));
  },

  async measure({ signal }) {
    const results = probings.get(signal)?.sampler.results();
    return { counters: {}, ...(results && { results }) };
  },
};

/**
 * Takes one sample. If this rejects, no sample is counted: the runtime has failed, not the pod.
 */
async function sample(
  { spec, targets: [target], exec }: InjectorContext,
  turn: number,
  signal: AbortSignal,
): Promise<CheckResult> {
  const { check } = spec.fault as ProbeOrder;
  if (target === undefined) return { kind: 'unmeasured' };
  if (check.type === 'exec') {
    const container = target.running?.containers.find(({ name }) => name === target.container);
    if (container === undefined) {
      return {
        kind: 'failure',
        message: `container ${target.container} of ${target.id} does not run`,
      };
    }
    // Report only the exit code. The output may hold data that readers of the status must not see.
    const { exitCode } = await exec(container.id, check.command, signal);
    if (exitCode === 0) return { kind: 'success' };
    return { kind: 'failure', message: `exit code ${exitCode} in ${target.id}` };
  }
  const destination = destinationOf(check);
  const addresses = spec.addresses?.['.'];
  const host = addresses ? addresses[turn % addresses.length] : destination?.host;
  if (destination === undefined || host === undefined) return { kind: 'unmeasured' };
  const route = { host, port: destination.port, netnsPath: target.running?.netnsPath };
  return connectAndCheck(check, route, signal);
}
