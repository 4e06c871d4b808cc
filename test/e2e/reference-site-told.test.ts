/** Outages of the reference site during which all machines are sound. Skein has to tell of each. */

import t, { type Test } from 'tap';
import { raiseFirewall } from '../reference-site/networks.ts';
import { play } from '../reference-site/play.ts';
import type { Scene } from '../reference-site/scene.ts';
import { parseStep } from '../reference-site/steps.ts';
import { testAtSite } from '../reference-site/test-scene.ts';
import { waitFor } from './support/cluster.ts';

const passes = (step: string) => (t: Test, scene: Scene) =>
  t.resolves(play(scene, parseStep(step)));

await testAtSite(t, 'e2e-told', {
  'a firewall that drops UDP is told': (t, scene) =>
    t.resolves(
      play(scene, parseStep('firewall:udp@70'), () => scene.observer.toldOf('pod network')),
    ),
  'a deleted object that cannot be repaired is named': passes('blocked-repair:policy'),
  'so is a Service that only its Bundle misses': passes('blocked-repair:service'),
  'and the workload of a Service behind no Ingress': passes('blocked-repair:statefulset'),
  'a pool outside the renumbered network is named, and can be moved': passes('renumber'),
  'a firewall before the Ingress is alerted although nobody asks or buys': alertUnasked,
});

async function alertUnasked(t: Test, scene: Scene): Promise<void> {
  const alerts = async () => (await scene.terminal.alerts()).join('\n');
  scene.observer.stop();
  const firewall = await raiseFirewall(scene, 'web');
  t.match(await waitFor('an alert', async () => (await alerts()) || undefined), /shop/);
  await firewall.end?.();
  await waitFor('the alert to end', async () => (await alerts()) === '');
}
