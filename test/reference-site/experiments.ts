/** Chaos experiments on the shop, as its operators would write them. */

import { waitFor } from '../e2e/support/cluster.ts';
import type { Scene } from './scene.ts';

const podsOf = (app: string) => ({ mode: 'all', selector: { labelSelectors: { app } } });
const duration = '15s';

export const EXPERIMENTS: Readonly<Record<string, { kind: string; spec: object }>> = {
  'kill-database': { kind: 'PodChaos', spec: { ...podsOf('database'), action: 'pod-kill' } },
  'fail-till': { kind: 'PodChaos', spec: { ...podsOf('till'), action: 'pod-failure', duration } },
  'cut-database': {
    kind: 'NetworkChaos',
    spec: { ...podsOf('web'), action: 'partition', target: podsOf('database'), duration },
  },
  'break-dns': { kind: 'DNSChaos', spec: { ...podsOf('web'), action: 'error', duration } },
};

/** Resolves when Skein has proven the effect of the experiment `name`. */
export async function runExperiment({ site }: Scene, name: string) {
  const metadata = { name, namespace: 'shop' };
  await site.apply({ apiVersion: 'chaos-mesh.org/v1alpha1', metadata, ...EXPERIMENTS[name] });
  const object = ['-n', 'shop', `${EXPERIMENTS[name]?.kind}/${name}`];
  await waitFor(`the effect of ${name}`, async () =>
    /\bProven\b/.test(await site.kubectl('get', ...object)),
  );
  return { end: () => site.kubectl('delete', ...object) };
}
