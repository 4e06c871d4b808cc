/**
 * A volume of release 0.4.0 through the upgrade of both its nodes. The feature level does not wait for
 * a worker, so that one still runs the release when the replica could send it writes without flushes.
 */

import t, { type Test } from 'tap';
import { runCases } from './replicated-volumes/cases.ts';
import type { VolumeLab } from './replicated-volumes/volume-lab.ts';
import { Writer } from './replicated-volumes/writer.ts';
import { installRelease } from './support/releases.ts';
import { MixedCluster } from './upgrade/mixed-cluster.ts';

const [REPLICA, WORKER] = ['node1', 'node2'];
const on = (host: string) => ({ nodeSelector: { 'kubernetes.io/hostname': host } });

t.setTimeout(0);
const OLD = await installRelease('0.4.0');
await runCases(t, { name: 'e2e-vol-up', nodes: 1, workers: 1, program: OLD.program }, { upgrade });

async function upgrade(t: Test, lab: VolumeLab): Promise<void> {
  const cluster = new MixedCluster(lab.cluster, OLD);
  const writer = await Writer.start(lab, 'writer', { pod: on(WORKER) });
  const upgradeWhileAttached = async (host: string) => {
    const placement = await writer.healthy();
    const before = await writer.disruptions();
    await cluster.upgrade(host);
    t.equal(await writer.writes(), placement.primary);
    t.same(await writer.healthy(), placement);
    t.same(await writer.disruptions(), before, `the pod does not notice the upgrade of ${host}`);
  };
  const reopenOn = async (host: string, claim: string) => {
    await writer.closeAndCheck();
    const patch = { spec: { replicas: 1, template: { spec: on(host) } } };
    await lab.kubectl('patch', 'statefulset/writer', '-p', JSON.stringify(patch));
    t.equal(await writer.writes(), host);
    await writer.healthy();
    t.ok(await writer.verify(), claim);
  };

  await upgradeWhileAttached(REPLICA);
  await reopenOn(WORKER, 'a primary of the release writes to a new node');
  await cluster.reachesOurLevel();
  await writer.until('generations', ({ generations }) => generations);
  await reopenOn(REPLICA, 'a new primary writes to a node of the release');
  await upgradeWhileAttached(WORKER);
  await reopenOn(WORKER, 'the upgraded nodes have every acknowledged write');
  await writer.closeAndCheck();
}
