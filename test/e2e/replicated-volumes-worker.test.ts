/** An untrusted worker behind NAT as the primary of a replicated volume, and as the other copy's node. */

import t, { type Test } from 'tap';
import { copyOn } from '../../src/resources/storage/replicated/replicated-volume.ts';
import { until } from '../support/until.ts';
import { runCases } from './replicated-volumes/cases.ts';
import { loseOtherCopy } from './replicated-volumes/host-loss.ts';
import type { VolumeLab } from './replicated-volumes/volume-lab.ts';
import { Writer } from './replicated-volumes/writer.ts';

const on = (host: string) => ({ nodeSelector: { 'kubernetes.io/hostname': host } });

await runCases(
  t,
  { name: 'e2e-vol-work', nodes: 1, workers: 1, nats: [{ hosts: ['node2'] }] },
  { deletion, worker, recovery },
);

async function deletion(t: Test, lab: VolumeLab): Promise<void> {
  const writer = await Writer.start(lab, 'deleted', { pod: on('node2') });
  await writer.healthy();
  t.same(writer.hostsWithImage(), ['node1', 'node2']);
  await lab.kubectl('delete', 'statefulsets,pvc,replicatedvolumes', '--all');
  const isGone = () => writer.hostsWithImage().length === 0;
  await until(isGone, 'both copies are removed', { deadlineMs: 60_000, pollMs: 200 });
}

async function worker(t: Test, lab: VolumeLab): Promise<void> {
  const writer = await Writer.start(lab, 'worker', { pod: on('node2') });
  t.same(await writer.healthy(), { primary: 'node2', other: 'node1' });
  await writer.closeAndCheck();
  const patch = { spec: { replicas: 1, template: { spec: on('node1') } } };
  await lab.kubectl('patch', 'statefulset/worker', '-p', JSON.stringify(patch));
  t.equal(await writer.writes(), 'node1');
  await loseOtherCopy(t, writer);
}

async function recovery(t: Test, lab: VolumeLab): Promise<void> {
  const writer = await Writer.start(lab, 'recovery', { pod: on('node2') });
  await writer.healthy();
  const refusal = /only replica, and its workers \(node2\)/;
  await t.rejects(lab.skein('uninstall', '--yes'), refusal, 'the replica stays for its worker');
  await lab.cluster.stopHost('node1');
  await t.rejects(lab.skein('uninstall', '--yes'), refusal, 'also while it is stopped');
  t.match(await lab.skein('recover', '--yes', '--force'), /^workers +node2$/m);
  await lab.cluster.startHost('node1');
  await writer.until("the worker's report", (status) => copyOn(status, 'node2')?.found);
  await lab.skein('volume', 'choose', writer.volume, 'node2', '--yes');
  t.equal(await writer.writes(), 'node2');
  t.same(await writer.healthy(), { primary: 'node2', other: 'node1' });
  t.ok(await writer.verify(), 'it has every acknowledged write');
}
