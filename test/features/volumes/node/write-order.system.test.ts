/** The part of the NBD path that needs no NBD client in the kernel; test/machine has the rest. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import t from 'tap';
import {
  nbdExport,
  SIZE_BYTES_MAX,
  sized,
  topNode,
} from '../../../../src/features/volumes/node/block-graph.ts';
import { endJob } from '../../../../src/features/volumes/node/block-jobs.ts';
import { shareFile } from '../../../../src/features/volumes/node/run-files.ts';
import {
  makeRunDirectory,
  StorageDaemon,
} from '../../../../src/features/volumes/node/storage-daemon.ts';
import { orderWrites } from '../../../../src/features/volumes/node/write-order.ts';
import { until } from '../../../support/until.ts';
import { MIB, sh } from './rig.ts';

t.test('volumes: a write waits for a write that it overlaps, and for no other', async (t) => {
  const root = mkdtempSync('/tmp/rv');
  const paths = {
    name: 'pvc-1',
    copy: `${root}/run`,
    run: `${root}/run`,
    daemons: `${root}/daemons`,
  };
  const own = new StorageDaemon(paths, paths.run, 'own');
  const other = new StorageDaemon(paths, paths.run, 'other');
  t.teardown(async () => {
    await Promise.all([own.kill(), other.kill()]);
    await sh('rm -rf --one-file-system "$1"', root);
  });
  await makeRunDirectory(paths, paths.run);
  await shareFile(`${paths.run}/image`, '\0'.repeat(2 * MIB));
  const socket = (name: string) => ({ type: 'unix', path: `/run/sockets/${name}` });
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
  const children = [
    sized('file', { driver: 'file', filename: '/copy/image' }, 2 * MIB),
    sized('link', { driver: 'nbd', server: socket('other'), export: 'other' }, 2 * MIB),
  ];
  await own.execute('blockdev-add', {
    driver: 'quorum',
    'node-name': 'graph',
    'vote-threshold': 2,
    children,
  });
  // The order must outlast what a session does at each change of its links.
  await endJob(own);
  await own.execute('blockdev-reopen', { options: [topNode('graph')] });

  const frozen = other.pid() ?? Number.NaN;
  process.kill(frozen, 'SIGSTOP');
  const writes = ['-P 1 0 4k', '-P 2 0 4k', '-P 3 1M 4k'].flatMap((one) => [
    '-c',
    `aio_write ${one}`,
  ]);
  const url = `nbd+unix:///own?socket=${paths.run}/sockets/own`;
  const ended = once(spawn('qemu-io', ['-f', 'raw', ...writes, '-c', 'aio_flush', url]), 'close');
  const byteAt = (offset: number) => readFileSync(`${paths.run}/image`)[offset];
  await until(() => byteAt(0) !== 0 && byteAt(MIB) === 3, 'the first write and the last');
  t.equal(byteAt(0), 1, 'the second write waits until every copy has the first');
  process.kill(frozen, 'SIGCONT');
  await ended;
  t.equal(byteAt(0), 2);
});
