/** The only part of the probes that a node loads at its start. */

import type { Mesh } from '../../mesh/types.ts';
import type { Prober } from './prober.ts';
import { HOST_METHOD, PROBE_METHOD, type Probe, type ProberComponents } from './protocol.ts';

/** Starts answering. The mesh admits only replicas to these methods. The code loads at the first call. */
export function serveProbes(mesh: Pick<Mesh, 'serve'>, components: ProberComponents): void {
  let prober: Promise<Prober> | undefined;
  const load = () => {
    prober ??= import('./prober.ts').then(({ Prober }) => new Prober(components));
    return prober;
  };
  mesh.serve(HOST_METHOD, async () => (await load()).host());
  mesh.serve(PROBE_METHOD, async (probes) => (await load()).probe(probes as Probe[]));
}
