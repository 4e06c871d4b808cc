import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { glob, mkdir, readdir, readFile, rename, symlink, writeFile } from 'node:fs/promises';
import t from 'tap';
import { isHeld } from '../../../../../src/extension/volume-hold.ts';
import { runsOf } from '../../../../../src/features/backups/cluster/backups/objects.ts';
import type { RunStatus } from '../../../../../src/features/backups/kinds/backup-run.ts';
import {
  listRuns,
  readIndex,
  tagsOf,
  tagValue,
} from '../../../../../src/features/backups/restic/layout.ts';
import { REPLICATED_VOLUMES } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import type { KubeObject } from '../../../../../src/resources/types.ts';
import { PASSWORD, Site } from './site.ts';

const SLOW = { timeout: 400_000 };
t.setTimeout(0);

const savedOf = (run: RunStatus | undefined, subject: string) =>
  run?.steps.find((step) => step.subject === subject && step.saved)?.saved?.snapshot;

t.test('backups: a run saves all its parts, with a new leader at every step', SLOW, async (t) => {
  const site = await Site.start(t);
  await site.claim('near', 'a', 'near data');
  await site.claim('empty', 'a');
  await writeFile(`${site.root}/host-file`, 'of the host');
  await symlink(`${site.root}/host-file`, `${await site.claim('far', 'w', 'far data')}/link`);
  await site.pod('far', 'w', 'freeze');
  site.images.push('app');
  const seen = new Set<string>();
  site.onOrder = async (order) => {
    if (order.kind !== 'perform' || seen.has(order.id)) return;
    seen.add(order.id);
    await site.cluster.lead('backups');
  };
  await site.schedule({ verifyEvery: '1h', bytesPerSecond: '10Mi' });
  const run = await site.finished();
  t.equal(run?.conditions?.[0]?.message, 'Saved the state, 3 volume(s) and 1 image(s)');
  t.match(site.status, { lastVerifiedTime: String, conditions: [{ status: 'True' }] });
  t.same(site.commands, ['freeze', 'thaw']);
  t.notMatch(JSON.stringify([run, site.orders.filter(({ node }) => node !== 'a')]), PASSWORD);

  const [listed] = await listRuns(site.restic);
  const { state, volumes } = await readIndex(site.restic, listed?.index ?? '');
  const of = (name: string) => volumes.find(({ claim }) => claim === name)?.snapshot;
  t.equal(`${await site.read(state.snapshot, 'state.backup')}`, `state under ${PASSWORD}`);
  t.equal(`${await site.read(of('near'), 'file')}`, 'near data');
  const input = await site.read(of('far'), 'volume.tar');
  t.equal(`${execFileSync('tar', ['-xO'], { input })}`, 'far data', 'the link is not followed');
});

t.test('backups: a failure costs one part, and retention keeps its last copy', SLOW, async (t) => {
  const site = await Site.start(t);
  await site.claim('far', 'w', 'far data');
  site.images.push('app');
  await site.schedule({ retention: { last: 1 } });
  const first = await site.finished();
  const tags = tagsOf({ site: 'other', schedule: 'nightly', run: 'foreign' }, 'state');
  await site.restic.backupStream([Buffer.from('x')], { tags, file: 'x' });

  site.down.add('w');
  const second = await site.run('second');
  t.equal(second?.phase, 'PartiallyFailed');
  t.match(site.status, {
    lastSuccessfulTime: first?.startTime,
    conditions: [{ status: 'False', message: /claim default\/far: .*w is unreachable/ }],
  });
  t.match(await listRuns(site.restic), [{ isComplete: false }, { isComplete: true }]);

  site.down.clear();
  const third = await site.run('third');
  t.equal(site.status?.conditions?.[0]?.status, 'True');
  t.equal(savedOf(third, 'app'), savedOf(first, 'app'), 'the image is not read again');
  const left = (await site.restic.snapshots([])).map(
    (one) => `${tagValue(one, 'run').split('-')[0]} ${tagValue(one, 'part')}`,
  );
  t.same(left.sort(), [
    'foreign state',
    'nightly image',
    'third index',
    'third state',
    'third volume',
  ]);
  t.same(
    runsOf(site.cluster.client).map(({ metadata }) => metadata.name),
    ['third'],
  );
});

t.test('backups: a copy counts only if it was made between the hooks', SLOW, async (t) => {
  const site = await Site.start(t);
  for (const [name, pre] of [
    ['broken', 'false'],
    ['db', 'freeze'],
  ] as const) {
    await site.claim(name, 'w', 'data');
    await site.pod(name, 'w', pre);
  }
  site.onOrder = async (order) => {
    if (order.kind !== 'perform' || order.task.action !== 'Volume') return;
    site.onOrder = () => {};
    await site.restart(t, 'w');
  };
  await site.schedule();
  const run = await site.finished();
  t.same(site.commands, ['false', 'thaw', 'freeze', 'thaw', 'freeze', 'thaw']);
  t.match(
    run?.steps.filter(({ action }) => action === 'Volume'),
    [{ state: 'Failed' }, { state: 'Succeeded', round: 1 }],
  );
  t.notMatch(JSON.stringify(run), 'private words');
  t.ok(site.cluster.list('Event').some(({ message }) => message?.includes('private words')));
});

t.test(
  'backups: a flipped bit, a missing disk and a wrong password are noticed',
  SLOW,
  async (t) => {
    const site = await Site.start(t);
    await site.claim('near', 'a', randomBytes(100_000));
    await site.schedule({ retention: { last: 1 } });
    await site.finished();
    for await (const path of glob(`${site.url}/data/*/*`)) {
      const pack = await readFile(path);
      if (pack.length > 100_000) await writeFile(path, pack.with(500, pack.readUInt8(500) ^ 1));
    }
    const problem = () => site.status?.conditions?.[0]?.message;
    t.equal((await site.run('trial', { verify: true }))?.phase, 'PartiallyFailed');
    t.match(problem(), 'claim default/near cannot be read back');
    t.equal((await listRuns(site.restic)).length, 2, 'nothing is pruned');
    const later = await site.run('later', { verify: false });
    t.equal(later?.phase, 'PartiallyFailed', 'a run that shares the damage is not called whole');

    const body = { stringData: { RESTIC_PASSWORD: 'another long password' } };
    await site.cluster.client.patch(
      'Secret',
      { namespace: 'default', name: 'keys' },
      { type: 'merge', body },
    );
    t.equal((await site.run('locked-out'))?.phase, 'Failed');
    t.match(problem(), 'RESTIC_PASSWORD does not open it');

    await rename(site.url, `${site.url}-unmounted`);
    await site.run('missing');
    t.match(problem(), 'is missing; mount its disk');
    await mkdir(site.url);
    await site.run('empty');
    t.match(problem(), 'is gone; mount its disk');
    t.same(await readdir(site.url), []);
  },
);

t.test(
  'backups: if no snapshot comes about, the live files are saved with a warning',
  SLOW,
  async (t) => {
    const site = await Site.start(t);
    await site.replicatedClaim('db', 'a', 'live data');
    await site.schedule();
    const run = await site.finished();
    t.equal(`${await site.read(savedOf(run, 'default/db'), 'file')}`, 'live data');
    t.match(site.status?.conditions, [
      { status: 'False', reason: 'StepFailed', message: 'The live files are read instead' },
    ]);
    t.same(
      site.cluster.list(REPLICATED_VOLUMES).map((one) => isHeld(one as KubeObject, 'backup')),
      [false],
      'no snapshot and no hold is left',
    );
  },
);
