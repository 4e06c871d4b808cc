/** Encryption at rest on a real node: effect of its settings, its key and a crash on the disk. */

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import type { SecretsStatus } from '../../src/control/types.ts';
import { type ClusterFile, dataPaths } from '../../src/data-directory/data-dir.ts';
import { ClusterKey } from '../../src/encryption/cluster-key.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { startDockerd, until, WITHOUT_DAEMONS } from '../support/dockerd.ts';

const MAIN = new URL('../../src/cli/main.ts', import.meta.url).pathname;
const WORD = 'correct-horse-battery-staple';
const START_DEADLINE_MS = 60_000;

const dockerd = await startDockerd();
t.teardown(() => dockerd.stop());
t.setTimeout(0);

const dir = `${dockerd.directory}/skein`;
const paths = dataPaths(dir);
const inside = (...command: string[]): string[] => [
  `--net=/run/netns/${dockerd.netns}`,
  ...command,
];

type Run = { readonly child: ChildProcess; readonly ended: Promise<unknown>; said(): string };

/** Runs a node in a directory where the kernel would write its core dump. */
function up(...flags: readonly string[]): Run {
  const fixed = [
    '--write-kubeconfig=false',
    `--docker-socket=${dockerd.socketPath}`,
    `--cni-conf-dir=${dockerd.directory}/cni`,
    `--data-dir=${dir}`,
    '--node-name=node1',
    '--advertise-address=127.0.0.1',
  ];
  const dumping = ['sh', '-c', 'ulimit -c unlimited; exec "$@"', 'sh'];
  const command = [
    ...WITHOUT_DAEMONS,
    ...dumping,
    process.execPath,
    MAIN,
    'up',
    ...fixed,
    ...flags,
  ];
  const stdio: ['ignore', 'ignore', 'pipe'] = ['ignore', 'ignore', 'pipe'];
  const child = spawn('nsenter', inside(...command), { stdio, cwd: dockerd.directory });
  t.teardown(() => child.kill('SIGKILL'));
  let err = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    err += chunk.toString('utf8');
  });
  const ended = new Promise((resolve) => child.once('close', (code) => resolve(code)));
  return { child, ended, said: () => err };
}

const skein = (...args: string[]): Promise<string> =>
  runCommand(process.execPath, [MAIN, ...args, '--data-dir', dir]);
const status = async (): Promise<SecretsStatus> =>
  JSON.parse(await skein('secrets', 'status', '-o', 'json'));
const kubectl = (...args: string[]): Promise<string> =>
  runCommand('nsenter', inside('kubectl', `--kubeconfig=${paths.adminKubeconfig}`, ...args));

async function running(node: Run): Promise<void> {
  await until('the node to be up', START_DEADLINE_MS, () => node.said().includes('the node is up'));
}

/** Returns the files of the data directory that contain the word, as text or base64. */
async function showing(): Promise<readonly string[]> {
  const encoded = Buffer.from(WORD).toString('base64').slice(0, -4);
  const files = await readdir(dir, { recursive: true, withFileTypes: true });
  const paths = files.filter((one) => one.isFile()).map((one) => `${one.parentPath}/${one.name}`);
  const found: string[] = [];
  for (const path of paths) {
    const text = await readFile(path, 'latin1');
    if (text.includes(WORD) || text.includes(encoded)) found.push(path);
  }
  return found;
}

t.test(
  'secrets: made without encryption a cluster stays so, until somebody turns it on',
  async (t) => {
    await mkdir(dir, { mode: 0o700 });
    const first = up('--secrets-encryption=false');
    await running(first);
    await kubectl('create', 'secret', 'generic', 'words', `--from-literal=word=${WORD}`);
    t.match(await status(), { encrypted: false, complete: true });
    first.child.kill('SIGTERM');
    await first.ended;
    const second = up();
    await running(second);
    t.match(await status(), { encrypted: false }, 'a later default changes nothing');
    t.ok((await showing()).length > 0, 'in plain, as it was ordered');
    const snapshot = (await skein('snapshot', 'save')).trim();
    t.ok((await showing()).includes(snapshot));
    await skein('secrets', 'enable');
    t.match(await status(), { encrypted: true, complete: true });
    t.strictSame(await showing(), []);
    second.child.kill('SIGSEGV');
    await second.ended;
    const left = await readdir(dockerd.directory);
    t.strictSame(
      left.filter((name) => name.startsWith('core')),
      [],
      'no core file',
    );
  },
);

t.test('secrets: a node with another key ends with an error, and keeps its data', async (t) => {
  const file = JSON.parse(await readFile(paths.cluster, 'utf8')) as ClusterFile;
  const wrong = { ...file, secretsKey: ClusterKey.generate().toText() };
  await writeFile(paths.cluster, JSON.stringify(wrong));
  const refused = up();
  t.equal(await refused.ended, 1);
  t.match(
    refused.said().trim().split('\n').at(-1),
    /^skein: secrets are encrypted under cluster key/,
  );
  const { secretsKey } = file;
  const repaired = JSON.parse(await readFile(paths.cluster, 'utf8')) as ClusterFile;
  await writeFile(paths.cluster, JSON.stringify({ ...repaired, secretsKey }));
  const again = up();
  await running(again);
  const { data } = JSON.parse(await kubectl('get', 'secret', 'words', '-o', 'json'));
  t.equal(Buffer.from(data.word, 'base64').toString(), WORD);
  t.equal((await skein('secrets', 'key')).trim(), secretsKey);
  again.child.kill('SIGTERM');
  t.equal(await again.ended, 0);
});
