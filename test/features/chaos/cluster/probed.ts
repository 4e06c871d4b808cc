/** A chaos cluster whose nodes run the real sampler against an application that the test plays. */

import type { Injection } from '../../../../src/features/chaos/kinds/injection.ts';
import type { ProbeOrder } from '../../../../src/features/chaos/kinds/probes.ts';
import type { CheckResult } from '../../../../src/features/chaos/node/probes/checks.ts';
import { Sampler } from '../../../../src/features/chaos/node/probes/sampler.ts';
import { sleep } from '../../../../src/lib/async.ts';
import { ChaosCluster } from './support.ts';

/** A number is a success after so many milliseconds, a text a failure. */
export type Application = (node: string, probe: string) => number | string;

export type Probed = {
  readonly chaos: ChaosCluster;
  application: Application;
  /** The nodes of the Injections of the kind Probe, sorted. */
  probers(): string[];
  /** Ends the controller as a crash does, and starts another after `vacantMs`. */
  replaceLeader(vacantMs: number): Promise<void>;
};

/** The pods web-1 to web-3 and their Service `web` with port 80 exist, and the controller runs. */
export async function startProbed(
  t: Parameters<typeof ChaosCluster.start>[0],
  options: Parameters<typeof ChaosCluster.start>[1] = {},
): Promise<Probed> {
  const chaos = await ChaosCluster.start(t, options);
  const { cluster } = chaos;
  await chaos.addPods('web', ['web-1', 'web-2', 'web-3']);
  await cluster.client.create('Service', {
    metadata: { name: 'web', namespace: 'default' },
    spec: { selector: { app: 'web' }, ports: [{ port: 80 }] },
  });
  let leader = await cluster.lead('chaos');
  const probes = () => chaos.injections().filter(({ spec }) => spec.faultKind === 'Probe');
  const probed: Probed = {
    chaos,
    application: () => 5,
    probers: () =>
      probes()
        .map(({ spec }) => spec.nodeName)
        .sort(),
    async replaceLeader(vacantMs) {
      const stopping = [...leader.values()].map((actor) => cluster.system.stop(actor));
      await cluster.pass(vacantMs);
      await Promise.all(stopping);
      leader = await cluster.lead('chaos');
    },
  };

  const started = new Set<string | undefined>();
  const reportFault = chaos.report.bind(chaos);
  chaos.report = async (injection, ended) => {
    if (injection.spec.faultKind !== 'Probe') return reportFault(injection, ended);
    if (!started.has(injection.metadata.uid)) startProber(injection);
    started.add(injection.metadata.uid);
  };

  function startProber({ spec, metadata: { uid } }: Injection): void {
    const { clock } = cluster;
    const order = spec.fault as ProbeOrder;
    const stop = new AbortController();
    const perform = async (signal: AbortSignal): Promise<CheckResult> => {
      const answer = probed.application(spec.nodeName, order.name);
      if (typeof answer === 'string') return { kind: 'failure', message: answer };
      await sleep(answer, clock, signal);
      return { kind: 'success' };
    };
    const sampler = new Sampler({ clock, signal: stop.signal, perform }, order);
    const report = () => {
      const present = probes().find(({ metadata }) => metadata.uid === uid);
      if (present === undefined || present.status?.ended) return stop.abort();
      if (!chaos.silent.has(spec.nodeName))
        void chaos.write(present, { results: sampler.results() });
      clock.after(1000, report);
    };
    report();
  }
  return probed;
}
