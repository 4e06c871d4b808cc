/** The part of the NBD path that needs no NBD client in the kernel; test/machine has the rest. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { identify, pauseProcess } from '../../../../src/faults/signals.ts';
import {
  nbdExport,
  SIZE_BYTES_MAX,
  sized,
  topNode,
} from '../../../../src/features/volumes/node/block-graph.ts';
import {
  addBitmap,
  endJob,
  runBackup,
  tidy,
} from '../../../../src/features/volumes/node/block-jobs.ts';
import { shareFile } from '../../../../src/features/volumes/node/run-files.ts';
import {
  makeRunDirectory,
  StorageDaemon,
} from '../../../../src/features/volumes/node/storage-daemon.ts';
import { orderWrites } from '../../../../src/features/volumes/node/write-order.ts';
import { until } from '../../../support/until.ts';
import { MIB, sh } from './rig.ts';

const socket = (name: string) => ({ type: 'unix', path: `/run/sockets/${name}` });

/** A daemon with the filter, and a second daemon as its other copy. */
async function setUp(t: Test) {
  const root = mkdtempSync('/tmp/rv');
  const run = `${root}/run`;
  const paths = { name: 'pvc-1', copy: run, run, daemons: `${root}/daemons` };
  const own = new StorageDaemon(paths, run, 'own');
  const other = new StorageDaemon(paths, run, 'other');
  t.teardown(async () => {
    await Promise.all([own.kill(), other.kill()]);
    await sh('rm -rf --one-file-system "$1"', root);
  });
  await makeRunDirectory(paths, run);
  for (const file of ['image', 'clone']) await shareFile(`${run}/${file}`, '\0'.repeat(2 * MIB));
  const empty = { driver: 'null-co', 'node-name': 'empty', size: SIZE_BYTES_MAX };
  await other.start([
    ['blockdev', empty],
    ['nbd-server', { addr: socket('other') }],
    ['export', nbdExport('other', 'empty')],
  ]);
  await own.start([
    ['blockdev', empty],
    ['blockdev', topNode('empty')],
    ['nbd-server', { addr: socket('own') }],
  ]);
  await own.execute('block-export-add', nbdExport('own', await orderWrites(own)));

  /** Does what a session does at each change of its links or its size. */
  async function connect(name: string, sizeBytes: number): Promise<void> {
    const children = [
      sized(`${name}-own`, { driver: 'file', filename: '/copy/image', locking: 'off' }, sizeBytes),
      sized(`${name}-1`, { driver: 'nbd', server: socket('other'), export: 'other' }, sizeBytes),
    ];
    await endJob(own);
    const quorum = { driver: 'quorum', 'vote-threshold': 2, 'read-pattern': 'fifo' };
    await own.execute('blockdev-add', { ...quorum, 'node-name': name, children });
    await own.execute('blockdev-reopen', { options: [topNode(name)] });
    await tidy(own, name);
  }

  /** Starts the writes at once. Each is a pattern, an offset and a length. */
  function write(...writes: string[]): Promise<unknown> {
    const commands = writes.flatMap((one) => ['-c', `aio_write -P ${one}`]);
    const url = `nbd+unix:///own?socket=${run}/sockets/own`;
    return once(spawn('qemu-io', ['-f', 'raw', ...commands, '-c', 'aio_flush', url]), 'close');
  }

  const byteAt = (offset: number, file = 'image') => readFileSync(`${run}/${file}`)[offset];
  return { own, other, connect, write, byteAt };
}

t.test('volumes: a write waits for a write that it overlaps, and for no other', async (t) => {
  const { other, connect, write, byteAt } = await setUp(t);
  await connect('graph1', 2 * MIB);
  const frozen = other.pid() ?? Number.NaN;
  await pauseProcess(await identify(frozen));
  const ended = write('1 0 4k', '2 0 4k', '3 1M 4k');
  await until(() => byteAt(0) !== 0 && byteAt(MIB) === 3, 'the first write and the last');
  t.equal(byteAt(0), 1, 'the second write waits until every copy has the first');
  process.kill(frozen, 'SIGCONT');
  await ended;
  t.equal(byteAt(0), 2);
});

t.test('volumes: a graph below the filter grows, and is copied by a job', async (t) => {
  const { own, connect, write, byteAt } = await setUp(t);
  await connect('graph1', MIB);
  await write('1 0 4k');
  await connect('graph2', 2 * MIB);
  await addBitmap(own, 'graph2');
  await write('2 1M 4k');
  t.same([byteAt(0), byteAt(MIB)], [1, 2]);

  const clone = sized('target3', { driver: 'file', filename: '/copy/clone' }, 2 * MIB);
  await own.execute('blockdev-add', clone);
  const job = { source: 'graph2', target: 'target3', bytesPerSecond: 100 * MIB };
  t.equal(await runBackup(own, { ...job, signal: new AbortController().signal }), undefined);
  t.equal(byteAt(MIB, 'clone'), 2);
});
