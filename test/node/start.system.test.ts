/** A failed start ends with a clear error, soon, and leaves nothing behind; a good one ends in an idle node. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import t from 'tap';
import { parseSleeps } from '../../scripts/benchmarks/idle/usage.ts';
import { observeStart, START_STEPS, STEP_FILE } from '../../src/control/start-progress.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { createIdentity } from '../../src/mesh/identity.ts';
import { encodeToken } from '../../src/mesh/join-token.ts';
import { startDockerd, until, WITHOUT_DAEMONS } from '../support/dockerd.ts';

const MAIN = new URL('../../src/cli/main.ts', import.meta.url).pathname;
const START_DEADLINE_MS = 30_000;
/** An idle node has about 60 wake-ups in a window; one more timer of 200 ms exceeds the limit. */
const IDLE = { windowMs: 5000, wakeUpsMax: 80, windowsMax: 16 };

const dockerd = await startDockerd();
t.teardown(() => dockerd.stop());
t.setTimeout(0);

type Outcome = { readonly code: number | null; readonly err: string };
type Run = { readonly child: ChildProcess; readonly ended: Promise<Outcome>; said(): string };

/** Runs skein in the network namespace of the test's dockerd. */
function skein(dir: string, command: readonly string[], flags: readonly string[] = []): Run {
  const fixed = [
    '--write-kubeconfig=false',
    `--docker-socket=${dockerd.socketPath}`,
    `--cni-conf-dir=${dockerd.directory}/cni`,
    `--data-dir=${dir}`,
    '--node-name=node1',
    '--advertise-address=127.0.0.1',
  ];
  const enter = [`--net=/run/netns/${dockerd.netns}`, ...WITHOUT_DAEMONS, process.execPath, MAIN];
  const child = spawn('nsenter', [...enter, ...command, ...fixed, ...flags], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let err = '';
  child.stderr?.on('data', (chunk: Buffer) => {
    err += chunk.toString('utf8');
  });
  const ended = new Promise<Outcome>((resolve) =>
    child.once('close', (code) => resolve({ code, err })),
  );
  return { child, ended, said: () => err };
}

/** Mounts a small file system. */
async function disk(options: string): Promise<string> {
  const path = `${dockerd.directory}/disk-${options.replace(/\W/g, '-')}`;
  await mkdir(path);
  await runCommand('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', path]);
  return path;
}

const lastLine = (text: string): string => text.trim().split('\n').at(-1) ?? '';

t.test('start: a full disk is reported before anything is started', async (t) => {
  const path = await disk('size=64k');
  t.teardown(() => runCommand('umount', [path]));
  await writeFile(`${path}/ballast`, Buffer.alloc(64 * 1024)).catch(() => {});
  const { code, err } = await skein(`${path}/skein`, ['up']).ended;
  t.equal(code, 1);
  t.match(lastLine(err), /^skein: .*cannot be written: the disk is full.*--data-dir/);
});

t.test('start: a disk too small for a log is reported as full as well', async (t) => {
  const path = await disk('size=4m');
  t.teardown(() => runCommand('umount', [path]));
  const { code, err } = await skein(path, ['up']).ended;
  t.equal(code, 1);
  t.match(lastLine(err), /^skein: .*cannot be written: the disk is full/);
});

t.test('start: a read-only file system is reported with the remedy', async (t) => {
  const path = await disk('size=1m,ro');
  t.teardown(() => runCommand('umount', [path]));
  const { code, err } = await skein(`${path}/skein`, ['up']).ended;
  t.equal(code, 1);
  t.match(lastLine(err), /^skein: .*cannot be written: the file system is read-only/);
});

t.test('start: one that fails half-way leaves no process, no port and no lock', async (t) => {
  const dir = `${dockerd.directory}/half`;
  await mkdir(dir);
  // The control socket is created last: everything else has been started by then.
  await mkdir(`${dir}/skein.sock/in-the-way`, { recursive: true });
  const { code, err } = await skein(dir, ['up']).ended;
  t.equal(code, 1);
  t.match(lastLine(err), /^skein: .*skein\.sock/);
  const listening = await runCommand('nsenter', [
    `--net=/run/netns/${dockerd.netns}`,
    'ss',
    '-Hltn',
  ]);
  t.equal(listening.trim(), '');
  await runCommand('rm', ['-r', `${dir}/skein.sock`]);
  const again = skein(dir, ['up']);
  await until('the node to be up', START_DEADLINE_MS, () =>
    again.said().includes('the node is up'),
  );
  t.notOk((await readdir(dir)).includes(STEP_FILE), 'a node that is up is at no step');
  again.child.kill('SIGTERM');
  t.equal((await again.ended).code, 0, 'and the next start succeeds');
});

t.test('start: if the kubelet port is taken, the Node names the one in use', async (t) => {
  const net = `--net=/run/netns/${dockerd.netns}`;
  const hold = "net.createServer().listen(10250, () => console.log('listening'))";
  const other = spawn('nsenter', [net, process.execPath, '-e', hold]);
  t.teardown(() => void other.kill());
  await once(other.stdout, 'data');
  const dir = `${dockerd.directory}/taken`;
  const run = skein(dir, ['up']);
  t.teardown(() => run.child.kill('SIGTERM') && run.ended);
  await until('the node to be up', START_DEADLINE_MS, () => run.said().includes('the node is up'));
  const kubectl = ['kubectl', `--kubeconfig=${dir}/admin.kubeconfig`, `--cache-dir=${dir}/cache`];
  const output = '--output=jsonpath={..kubeletEndpoint.Port}';
  let port = '';
  await until('the Node', START_DEADLINE_MS, async () => {
    port = await runCommand('nsenter', [net, ...kubectl, 'get', 'nodes', output]);
    return port !== '';
  });
  const listener = await runCommand('nsenter', [net, 'ss', '-Hltnp', `sport = :${port}`]);
  t.match(listener, `pid=${run.child.pid},`);
});

t.test('join: unreachable members are reported with their addresses', async (t) => {
  const { id } = await createIdentity();
  const token = encodeToken({
    id: 'x',
    caHash: new Uint8Array(32),
    secret: new Uint8Array(32),
    addresses: [`/ip4/127.0.0.1/tcp/9/p2p/${id}`],
  });
  const dir = `${dockerd.directory}/join`;
  const { code, err } = await skein(dir, ['join', token]).ended;
  t.equal(code, 1);
  t.match(lastLine(err), /^skein: no member of the cluster answered: .*TCP 127\.0\.0\.1:9:/);
  t.match(lastLine(err), /is refused/, 'the refusal ended it, not the deadline');
  t.notMatch(await readdir(dir), ['cluster.json'], 'nothing pretends that it joined');
  t.notMatch(err, token, 'the token is in no log');
});

t.test(
  'join: told to stop while it waits for an answer, it ends at once and in order',
  async (t) => {
    const { id } = await createIdentity();
    // An address that neither answers nor refuses connections.
    const ip = (line: string) => runCommand('ip', ['-n', dockerd.netns, ...line.split(' ')]);
    await ip('link add void type veth peer name end');
    await ip('link set end up');
    await ip('addr add 10.99.0.1/24 dev void');
    await ip('link set void up');
    const token = encodeToken({
      id: 'x',
      caHash: new Uint8Array(32),
      secret: new Uint8Array(32),
      addresses: [`/ip4/10.99.0.2/tcp/7946/p2p/${id}`],
    });
    const run = skein(`${dockerd.directory}/wait`, ['join', token]);
    await until('it to ask', START_DEADLINE_MS, () => run.said().includes('joining the cluster'));
    const progress = await observeStart(`${dockerd.directory}/wait`, run.child.pid ?? 0)();
    t.match(progress, { step: START_STEPS.cluster }, 'a command that waits sees the step');
    run.child.kill('SIGTERM');
    // Had it waited for the dial to end, that failure would be its exit code.
    t.equal((await run.ended).code, 0);
  },
);

t.test('start: a second signal ends the process even while it stops', async (t) => {
  const run = skein(`${dockerd.directory}/signals`, ['up']);
  await until('the node to be up', START_DEADLINE_MS, () => run.said().includes('the node is up'));
  run.child.kill('SIGTERM');
  run.child.kill('SIGINT');
  const { code } = await run.ended;
  // Either the orderly end or the immediate exit came first.
  t.ok(code === 0 || code === 1, `exit code ${code}`);
  const pid = (await readFile(`${dockerd.directory}/signals/lock`, 'utf8')).trim();
  t.ok(pid, 'the lock names who had it');
  const again = skein(`${dockerd.directory}/signals`, ['up']);
  await until('the node to be up', START_DEADLINE_MS, () =>
    again.said().includes('the node is up'),
  );
  again.child.kill('SIGTERM');
  t.equal((await again.ended).code, 0, 'what it left behind is no obstacle');
});

t.test('idle: once the start is over, the event loops of a node rarely wake', async (t) => {
  const run = skein(`${dockerd.directory}/idle`, ['up']);
  t.teardown(() => run.child.kill('SIGTERM') && run.ended);
  await until('the node to be up', START_DEADLINE_MS, () => run.said().includes('the node is up'));
  const counts: number[] = [];
  const isQuiet = () => Number(counts.at(-1)) <= IDLE.wakeUpsMax;
  while (!isQuiet() && counts.length < IDLE.windowsMax) {
    const before = await wakeUpsOf(run.child.pid ?? 0);
    await pause(IDLE.windowMs);
    counts.push((await wakeUpsOf(run.child.pid ?? 0)) - before);
  }
  t.ok(isQuiet(), `wake-ups in ${IDLE.windowMs} ms each: ${counts}`);
});

/** How often the main thread and the consensus thread have slept so far. */
async function wakeUpsOf(pid: number): Promise<number> {
  let sum = 0;
  for (const thread of await readdir(`/proc/${pid}/task`)) {
    const status = await readFile(`/proc/${pid}/task/${thread}/status`, 'utf8').catch(() => '');
    if (Number(thread) === pid || /^Name:\tconsensus$/m.test(status)) sum += parseSleeps(status);
  }
  return sum;
}
