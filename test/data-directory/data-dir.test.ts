import { chmod, mkdir, stat, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import t from 'tap';
import { loadConfig } from '../../src/cli/settings-flags.ts';
import {
  type ClusterFile,
  dataPaths,
  readClusterFile,
  takeDataDir,
  unusable,
  writeClusterFile,
} from '../../src/data-directory/data-dir.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { testdir } from '../support/testdir.ts';

const CLUSTER: ClusterFile = {
  clusterId: 'c',
  clusterCidr: '10.244.0.0/16',
  serviceCidr: '10.96.0.0/16',
  caCertificatePem: 'cert',
  caKeyPem: 'key',
  tokenKeyPem: 'token',
  node: 'node1',
  peer: 'p1',
  members: [{ peer: 'p1', node: 'node1', addresses: [], api: '10.0.0.1:6443' }],
  founder: true,
  settled: false,
};

const modeOf = async (path: string) => (await stat(path)).mode & 0o777;

t.test('data-dir: it is created with mode 0700, and restricted if it was open', async (t) => {
  const dir = testdir(t);
  const lock = await takeDataDir(`${dir}/a/b`);
  t.teardown(() => lock.release());
  t.equal(await modeOf(`${dir}/a/b`), 0o700);
  await mkdir(`${dir}/open`, { mode: 0o755 });
  await chmod(`${dir}/open`, 0o755);
  const other = await takeDataDir(`${dir}/open`);
  t.teardown(() => other.release());
  t.equal(await modeOf(`${dir}/open`), 0o700);
});

t.test(
  'data-dir: a second process is refused with who uses it; not after it has ended',
  async (t) => {
    const dir = testdir(t);
    const lock = await takeDataDir(dir);
    await t.rejects(takeDataDir(dir), {
      code: 'config-invalid',
      message: new RegExp(`${dir} is in use: process ${process.pid} .*--data-dir`),
    });
    await lock.release();
    await (await takeDataDir(dir)).release();
  },
);

t.test('data-dir: an unwritable directory is refused with the remedy', async (t) => {
  const dir = testdir(t, { file: 'x' });
  await t.rejects(takeDataDir(`${dir}/file/below`), {
    code: 'disk-failed',
    message: /below cannot be written: a part of the path is a file.*--data-dir/,
  });
  for (const [code, words] of [
    ['ENOSPC', /disk is full/],
    ['EROFS', /read-only/],
    ['EIO', /disk fails.*join this machine anew/],
    ['EACCES', /run as root/],
  ] as const) {
    const cause = Object.assign(new Error(`${code}: write`), { code, syscall: 'write' });
    t.match(unusable('/data', cause), { code: 'disk-failed', message: words }, code);
    const wrapped = new SkeinError('disk-failed', 'writing the log failed', { cause });
    t.match(unusable('/data', wrapped), { code: 'disk-failed', message: words }, 'deep down');
  }
  const others = [
    new Error('something else'),
    Object.assign(new Error('connect EACCES'), { code: 'EACCES', syscall: 'connect' }),
    Object.assign(new Error('open'), { code: 'EACCES', syscall: 'open', path: '/etc/passwd' }),
    Object.assign(new Error('open'), { code: 'EACCES', syscall: 'open', path: '/database' }),
    new SkeinError('network-failed', 'no', { cause: { code: 'EROFS', syscall: 'open' } }),
  ];
  for (const other of others) t.equal(unusable('/data', other), other, 'another failure');
});

t.test('data-dir: the cluster file is read as it was written', async (t) => {
  const { cluster } = dataPaths(testdir(t));
  t.equal(await readClusterFile(cluster), undefined, 'before the first start there is none');
  await writeClusterFile(cluster, CLUSTER);
  t.strictSame(await readClusterFile(cluster), CLUSTER);
});

t.test('data-dir: a corrupt file is refused with the reason and the remedy', async (t) => {
  const { cluster } = dataPaths(testdir(t));
  const damaged = [
    ['', /cluster\.json cannot be read/],
    ['{"clusterId": "c", ', /cluster\.json cannot be read/],
    ['null', /it lacks clusterId/],
    [JSON.stringify({ ...CLUSTER, caKeyPem: undefined }), /it lacks caKeyPem/],
    [JSON.stringify({ ...CLUSTER, peer: 7 }), /it lacks peer/],
    [JSON.stringify({ ...CLUSTER, members: 'x' }), /it lacks members/],
  ] as const;
  for (const [text, message] of damaged) {
    await writeFile(cluster, text);
    await t.rejects(readClusterFile(cluster), { code: 'data-damaged', message }, text);
    await t.rejects(readClusterFile(cluster), { message: /--keep-pods, .* and join/ });
  }
});

t.test('data-dir: it says what the node is called, whatever its machine is called', async (t) => {
  const dataDir = testdir(t);
  const { cluster } = dataPaths(dataDir);
  const nameNow = async (flags: object = {}) => {
    const { config } = await loadConfig({ dataDir, ...flags });
    return config.nodeName;
  };
  const ofMachine = hostname().toLowerCase();
  t.equal(await nameNow(), ofMachine, 'before it joins');
  await writeClusterFile(cluster, { ...CLUSTER, node: 'node2' });
  t.equal(await nameNow(), 'node2');
  t.equal(
    await nameNow({ nodeName: 'shop-17' }),
    'shop-17',
    'asked for, to be refused with a reason',
  );
  await writeFile(cluster, 'torn');
  t.equal(await nameNow(), ofMachine, 'the start says what is wrong with the file');
});
