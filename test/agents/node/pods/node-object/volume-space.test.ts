import t from 'tap';
import { volumeSpaceOf } from '../../../../../agents/common/volume-space.ts';
import {
  freeVolumeBytes,
  VolumeSpaceReporter,
} from '../../../../../agents/node/pods/node-object/volume-space.ts';
import { until } from '../../../../support/dockerd.ts';
import { NODE } from '../support/cluster.ts';
import { directory } from '../support/volumes.ts';
import { world } from '../support/world.ts';

const GIB = 2 ** 30;

function start() {
  const machine = { freeGib: 50, lacks: [] as string[] };
  const freeBytes = async () => machine.freeGib * GIB;
  return { machine, reporter: new VolumeSpaceReporter({ freeBytes, lacks: () => machine.lacks }) };
}

t.test('volume space: only a large and lasting change by other programs is reported', async (t) => {
  const { machine, reporter } = start();
  const reported: number[] = [];
  for (const [index, freeGib] of [47, 47, 47, 47, 20, 20, 53, 20, 20, 20, 20, 19].entries()) {
    machine.freeGib = freeGib;
    reported.push((await reporter.report({ freeBytes: 50 * GIB }, index * 20_000)).freeBytes / GIB);
  }
  t.same(reported, [...Array(10).fill(50), 20, 20]);
});

t.test('volume space: a Node registers with it, and follows its volumes at once', async (t) => {
  const { machine, reporter } = start();
  machine.lacks = ['a', 'b'];
  const { node } = await world(t, { deps: { volumeSpace: reporter } });
  const object = () => node.client.informer('Node').get({ name: NODE });
  const said = () => volumeSpaceOf(object() ?? { metadata: { name: NODE } });
  await until('it is registered', 15_000, async () => object() !== undefined);
  t.same(said(), { freeBytes: 50 * GIB, lacks: 'a; b', writesThrough: true, repliesAtOnce: true });
  for (const freeGib of [49, 48]) {
    Object.assign(machine, { freeGib, lacks: [] });
    reporter.changed();
    await until('it is updated', 15_000, async () => said()?.freeBytes === freeGib * GIB);
  }
  t.same(said(), { freeBytes: 48 * GIB, writesThrough: true, repliesAtOnce: true });
});

t.test('volume space: the eviction thresholds of both disks stay free', async (t) => {
  const path = `${await directory()}/volumes`;
  t.ok((await freeVolumeBytes(path, { evictionHard: ['memory.available<100%'] })) > 0);
  t.equal(await freeVolumeBytes(path, { evictionHard: ['nodefs.available<100%'] }), 0);
  t.equal(await freeVolumeBytes(path, { evictionHard: ['imagefs.available<100%'] }), 0);
});
