import { spawn } from 'node:child_process';
import { mkdir, readdir, stat, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { labDown } from '../../src/lab/lifecycle.ts';
import {
  createState,
  labRoot,
  listLabs,
  loadLab,
  planOf,
  readState,
  removeLab,
  withLabLock,
  withLock,
  writeState,
} from '../../src/lab/state.ts';
import { interruptionsOf } from '../support/interruptions.ts';
import { testdir } from '../support/testdir.ts';

const LOCK = new URL('../../src/lab/state.ts', import.meta.url).href;

/** A directory for the labs of one test. */
function ownRoot(t: Test): string {
  const root = testdir(t);
  const before = process.env['SKEIN_LAB_DIR'];
  process.env['SKEIN_LAB_DIR'] = root;
  t.teardown(() => {
    if (before === undefined) delete process.env['SKEIN_LAB_DIR'];
    else process.env['SKEIN_LAB_DIR'] = before;
  });
  return root;
}

t.test('lab: SKEIN_LAB_DIR is the directory of all labs', async (t) => {
  const root = ownRoot(t);
  t.equal(labRoot(), root);
  process.env['SKEIN_LAB_DIR'] = '';
  t.equal(labRoot(), '/var/lib/skein-lab', 'empty is unset');
  process.env['SKEIN_LAB_DIR'] = 'labs';
  t.throws(() => labRoot(), { code: 'config-invalid', message: /SKEIN_LAB_DIR.*absolute/ });
  process.env['SKEIN_LAB_DIR'] = root;
});

t.test('lab: an earlier state file keeps its OCI runtimes', async (t) => {
  const root = ownRoot(t);
  const made = await createState('one', { nodes: 1, flags: [] });
  const runtimes = { node1: { name: 'crun', path: '/usr/bin/crun' } };
  await writeFile(`${root}/one/lab.json`, JSON.stringify({ ...made, runtime: 'auto', runtimes }));
  t.strictSame(await readState('one'), { ...made, ociRuntime: 'auto', ociRuntimes: runtimes });
});

t.test('lab: the state is read as it was written, and only by its owner', async (t) => {
  const root = ownRoot(t);
  const made = await createState('one', { nodes: 3, flags: ['--log-level=debug'] });
  t.strictSame(await readState('one'), made);
  const state = { ...made, hosts: { node1: { init: { pid: 7, startTime: '99' } } } };
  await writeState('one', state);
  t.strictSame((await loadLab('one')).state, state);
  t.equal((await stat(`${root}/one/lab.json`)).mode & 0o777, 0o600);
  t.equal((await stat(`${root}/one`)).mode & 0o777, 0o700);
  t.strictSame(await readdir(`${root}/one`), ['lab.json'], 'nothing temporary is left');
  t.equal(planOf('one', state).hosts.length, 3);
  await removeLab('one');
  t.equal(await readState('one'), undefined);
});

t.test('lab: down removes what an interrupted creation or removal has left', async (t) => {
  const left = await interruptionsOf(t, ownRoot(t), async () => {
    await createState('one', { nodes: 1, flags: [] });
    await removeLab('one');
  });
  for (const { after, root } of left) {
    process.env['SKEIN_LAB_DIR'] = root;
    // With a state, `down` would remove the network of a real lab that has the same index.
    await ((await readState('one')) ? removeLab('one') : labDown('one', () => {}));
    t.strictSame(await listLabs(), [], `after ${after}`);
  }
});

t.test('lab: down keeps a directory that is not a lab', async (t) => {
  const root = ownRoot(t);
  await mkdir(`${root}/mine`);
  await writeFile(`${root}/mine/notes`, '');
  await labDown('mine', () => {});
  t.strictSame(await readdir(`${root}/mine`), ['notes']);
});

t.test('lab: labs created concurrently have different indexes', async (t) => {
  ownRoot(t);
  const names = ['a', 'b', 'c', 'd', 'e'];
  const made = await Promise.all(names.map((name) => createState(name, { nodes: 1, flags: [] })));
  t.equal(new Set(made.map(({ index }) => index)).size, names.length);
  t.strictSame(await listLabs(), names, 'the directory of locks is no lab');
});

t.test(
  'lab: an unknown lab is reported with the command that starts it; a damaged one by name',
  async (t) => {
    const root = ownRoot(t);
    await t.rejects(loadLab('mine'), { code: 'config-invalid', message: /lab up --name mine/ });
    await createState('other', { nodes: 1, flags: [] });
    await t.rejects(loadLab('lab'), { message: /skein lab up; there is: other/ });
    await mkdir(`${root}/broken`);
    await writeFile(`${root}/broken/lab.json`, '{"index": 1,');
    await t.rejects(readState('broken'), { code: 'data-damaged', message: /broken\/lab\.json/ });
  },
);

t.test('lab: one command at a time changes a lab; other labs do not wait', async (t) => {
  ownRoot(t);
  const order: string[] = [];
  let finish = () => {};
  const held = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const begun = Promise.withResolvers<void>();
  const first = withLabLock('one', async () => {
    order.push('first begins');
    begun.resolve();
    await held;
    order.push('first ends');
  });
  await begun.promise;
  const second = withLabLock('one', async () => void order.push('second'));
  await withLabLock('two', async () => void order.push('another lab'));
  finish();
  await Promise.all([first, second]);
  t.strictSame(order, ['first begins', 'another lab', 'first ends', 'second']);
});

t.test('lab: a timeout names the process that holds the lock', async (t) => {
  const directory = testdir(t);
  const at = { directory, name: 'one' };
  await withLock(at, async () => {
    await t.rejects(
      withLock(at, async () => t.fail('both ran'), { waitMs: 20 }),
      { code: 'deadline-exceeded', message: new RegExp(`pid ${process.pid}`) },
    );
  });
  await withLock(at, async () => t.pass('it is free afterwards'), { waitMs: 0 });
});

t.test('lab: failed work releases the lock', async (t) => {
  const at = { directory: testdir(t), name: 'one' };
  await t.rejects(
    withLock(at, () => Promise.reject(new Error('oh'))),
    { message: 'oh' },
  );
  t.equal(await withLock(at, async () => 'mine', { waitMs: 0 }), 'mine');
});

t.test('lab: the lock of a command that was killed is free at once', async (t) => {
  const directory = testdir(t);
  const script = `import { withLock } from ${JSON.stringify(LOCK)};
    await withLock({ directory: ${JSON.stringify(directory)}, name: 'one' }, () => {
      console.log('holding');
      return new Promise(() => setInterval(() => {}, 1000));
    });`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script]);
  t.teardown(() => child.kill('SIGKILL'));
  await new Promise((resolve) => child.stdout.once('data', resolve));
  const gone = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGKILL');
  await gone;
  t.equal(await withLock({ directory, name: 'one' }, async () => 'mine', { waitMs: 0 }), 'mine');
});
