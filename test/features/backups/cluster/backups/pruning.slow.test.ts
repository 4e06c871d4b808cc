import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import t from 'tap';
import { listRuns, PART_FILES, tagsOf } from '../../../../../src/features/backups/restic/layout.ts';
import { until } from '../../../../support/until.ts';
import { PASSWORD, Site } from './site.ts';

const SLOW = { timeout: 400_000 };
const ON_DEMAND = { suspend: true, retention: { last: 1 } };
t.setTimeout(0);

const storedRuns = async (site: Site) => (await listRuns(site.restic)).map(({ run }) => run);

t.test(
  'pruning: a run of a clock that was ahead ages, once no Restore reads it',
  SLOW,
  async (t) => {
    const site = await Site.start(t);
    const { client } = site.cluster;
    await site.schedule(ON_DEMAND);
    await site.run('ahead');
    const [{ id = '', tags = [] } = {}] = await site.restic.snapshots(['part=index']);
    const flags = [
      '--time=2999-01-01 00:00:00',
      `--tag=${tags}`,
      `--stdin-filename=${PART_FILES.index}`,
    ];
    execFileSync('restic', ['backup', '--no-cache', '--stdin', ...flags], {
      input: await site.read(id, PART_FILES.index),
      env: { PATH: process.env['PATH'], RESTIC_REPOSITORY: site.url, RESTIC_PASSWORD: PASSWORD },
    });
    const kind = 'restores.skein.io';
    const restore = await client.create(kind, {
      metadata: { name: 'shop' },
      spec: { namespace: 'shop' },
    } as never);
    await client.updateStatus(kind, { ...restore, status: { run: { name: 'ahead' } } } as never);
    await site.run('second');
    t.same(await storedRuns(site), ['second', 'ahead']);

    await client.delete(kind, restore.metadata);
    await client.patch(
      'backupschedules.skein.io',
      { name: 'nightly' },
      { type: 'merge', body: { spec: { retention: { last: 2 } } } },
    );
    await site.run('third');
    t.same(await storedRuns(site), ['third', 'second']);
  },
);

t.test('pruning: a run that has lost a part or a volume displaces none', SLOW, async (t) => {
  const site = await Site.start(t);
  const directory = await site.claim('near', 'a', 'data');
  await site.schedule(ON_DEMAND);
  await site.run('first');
  site.onOrder = async (order) => {
    if (order.kind !== 'perform' || order.task.action !== 'Index') return;
    site.onOrder = () => {};
    await site.restic.forget(order.task.parts.volumes.map(({ snapshot }) => snapshot));
  };
  t.match(await site.run('robbed'), { phase: 'Failed', conditions: [{ message: 'has lost' }] });
  await rm(directory, { recursive: true });
  t.match((await site.run('unmounted'))?.conditions, [{ message: 'missing or not mounted' }]);
  t.same(await storedRuns(site), ['unmounted', 'first']);
});

t.test(
  'pruning: in a shared repository only a lock that is not renewed is dead',
  SLOW,
  async (t) => {
    const site = await Site.start(t);
    await site.schedule(ON_DEMAND);
    await site.run('first');
    const foreign = {
      tags: tagsOf({ site: 'other', schedule: 's', run: 'r' }, 'state'),
      file: 'x',
    };
    await site.restic.backupStream([Buffer.from('x')], foreign);
    const locks = () => readdirSync(`${site.url}/locks`).filter((name) => name.length === 64);
    // Its lock looks like that of a live restic on another machine with this host's name.
    async function* breaksOff(): AsyncGenerator<Buffer> {
      yield Buffer.from('x');
      await until(() => locks().length > 0, 'restic has its lock', {
        deadlineMs: SLOW.timeout,
        pollMs: 50,
      });
      throw new Error('broken off');
    }
    await t.rejects(site.restic.backupStream(breaksOff(), foreign), /broken off/);
    t.match(await site.run('second'), {
      phase: 'Completed',
      conditions: [{ message: 'has locked it' }],
    });
    t.equal(locks().length, 1);

    site.cluster.clock.advance(30 * 60_000);
    await site.run('third');
    t.same(await storedRuns(site), ['third']);
  },
);
