/** `skein sandbox` as an ordinary user runs it, with the real kubectl. */

import { once } from 'node:events';
import { readdir, readFile, readlink, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import t from 'tap';
import { isPodReady } from '../../agents/cluster/common/pods.ts';
import type { ConsoleSession } from '../../src/contracts/console-session.ts';
import { dataPaths } from '../../src/data-directory/data-dir.ts';
import type { Pod } from '../../src/resources/generated/kinds.ts';
import type { SandboxStatus } from '../../src/sandbox/sandbox.ts';
import { until } from '../support/until.ts';
import { User } from './user.ts';

const PATIENT = { deadlineMs: 60_000, pollMs: 200 };
const SLOW = { timeout: 0 };

t.setTimeout(0);
const user = await User.create(t);
// Meant for a real node: the sandbox would fail if it read them.
Object.assign(user.env, { SKEIN_CONFIG: '/absent', SKEIN_DATA_DIR: '/absent', SKEIN_ZONE: '-' });
const { command, kubeconfig } = await user.startReady();
const status = async () =>
  JSON.parse(await user.sandbox('status', '--output=json')) as SandboxStatus;
const { console: link, nodes } = await status();
const leader = nodes.find(({ state }) => state === 'leader')?.name;

async function nodesOfWeb(): Promise<string> {
  const { items } = JSON.parse(await user.kubectl('get pods -l app=web -o=json')) as {
    items: Pod[];
  };
  return items
    .filter(isPodReady)
    .map(({ spec }) => spec.nodeName)
    .sort()
    .join();
}

/** Follows the link as a browser does. Returns a function that reads the API in that session. */
async function logIn(): Promise<() => Promise<number>> {
  const redirect = await fetch(link, { redirect: 'manual' });
  const { origin, hash } = new URL(redirect.headers.get('location') ?? '');
  const body = JSON.stringify({ code: hash.replace('#code=', '') });
  const headers = { 'content-type': 'application/json' };
  const login = await fetch(`${origin}/skein/v1/sessions/by-code`, {
    method: 'POST',
    body,
    headers,
  });
  const authorization = `Bearer ${((await login.json()) as ConsoleSession).token}`;
  return async () => (await fetch(`${origin}/api/v1/nodes`, { headers: { authorization } })).status;
}

/** The addresses at which these processes listen, in the kernel's hexadecimal form. */
async function listeners(pids: readonly (string | number | undefined)[]): Promise<string[]> {
  const open = new Set<string>();
  for (const pid of pids) {
    for (const fd of await readdir(`/proc/${pid}/fd`)) {
      open.add(await readlink(`/proc/${pid}/fd/${fd}`).catch(() => ''));
    }
  }
  const read = (name: string) => readFile(`/proc/net/${name}`, 'utf8').catch(() => '');
  const tables = await Promise.all(['tcp', 'tcp6', 'udp', 'udp6'].map(read));
  const rows = tables.flatMap((table) => table.split('\n').map((row) => row.trim().split(/ +/)));
  const own = rows.filter((row) => open.has(`socket:[${row[9]}]`) && /^0[7A]$/.test(row[3] ?? ''));
  return own.map((row) => row[1] ?? '');
}

t.test('sandbox: it is private, and on loopback alone', async (t) => {
  const { mode, uid } = await stat(dirname(kubeconfig));
  t.equal(mode & 0o777, 0o700);
  t.not(uid, 0);
  const addresses = await listeners([command.pid, ...(await user.processes())]);
  t.equal(addresses.length, 8, 'the front, the link, and three times API and mesh');
  t.strictSame(
    addresses.filter((one) => !/^\w\w00007F:/.test(one)),
    [],
  );
  const server = /server: "?https(:[^\s"]+)/.exec(await readFile(kubeconfig, 'utf8'))?.[1];
  t.equal((await fetch(`http${server}/api/v1/nodes`)).status, 401);
  t.equal((await fetch(new URL(`/${'0'.repeat(32)}`, link), { redirect: 'manual' })).status, 404);
});

t.test('sandbox: no replica prepares the host, as it could under root', async (t) => {
  const files = await readdir(dirname(kubeconfig), { recursive: true });
  const { hostChanges } = dataPaths('node1');
  t.ok(files.includes(dirname(hostChanges)));
  t.notOk(files.includes(hostChanges), 'the record, which comes before any change');
});

t.test("sandbox: a new cluster's controllers are refused nothing", async (t) => {
  const isPublished = async () => (await user.kubectl('get clustertrustbundles -o=name')) !== '';
  await until(isPublished, 'the trust bundle', PATIENT);
  const lines = (await readFile(`${nodes[0]?.log}`, 'utf8')).split('\n');
  t.strictSame(
    lines.filter((one) => one.includes('is forbidden')),
    [],
  );
});

t.test('sandbox: a word that is no command is told how a sandbox ends', async (t) => {
  await t.rejects(user.sandbox('stop'), /unknown command 'stop'.*Ctrl-C.*SIGTERM/s);
  await t.rejects(user.sandbox('status', 'node1'), /too many arguments/);
});

t.test('sandbox: a Deployment is spread, a Job completes, a deleted pod goes', SLOW, async (t) => {
  await user.kubectl('create deployment web --image=nginx --replicas=3');
  await user.kubectl('create job once --image=busybox');
  await user.kubectl('run alone --image=nginx');
  await user.kubectl('rollout status deployment/web');
  t.equal(await nodesOfWeb(), 'node1,node2,node3');
  await user.kubectl('wait job/once --for=condition=Complete');
  for (const stream of ['logs alone', 'exec alone -- true', 'port-forward alone :80']) {
    await t.rejects(user.kubectl(stream), /no container runs in a sandbox/, stream);
  }
  await user.kubectl('delete pod alone');
  await t.rejects(user.kubectl('get pod alone'), /NotFound/);
});

t.test('sandbox: kubeconfig and console outlive the leader', SLOW, async (t) => {
  const readNodes = await logIn();
  const said = await user.sandbox('kill', 'leader');
  t.match(said, new RegExp(`^${leader} was killed, and node\\d leads`));
  t.equal(await readNodes(), 200, 'the session');
  t.equal(await (await logIn())(), 200, 'the link');
});

// Meanwhile the first sandbox notices its dead node.
t.test('sandbox: a signal to its process group ends a second one alone', SLOW, async (t) => {
  const before = [await user.files(), await user.processes()] as const;
  const added = async () => (await user.processes()).length - before[1].length;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGKILL'] as const) {
    const second = user.start([], true);
    await until(async () => (await added()) > 1, 'a janitor and a replica', PATIENT);
    process.kill(-Number(second.pid), signal);
    const [code] = await once(second, 'exit');
    if (signal === 'SIGKILL') await until(async () => (await added()) === 0, 'their end', PATIENT);
    else t.equal(code, 0, signal);
    t.strictSame([await user.files(), await user.processes()], before);
  }
});

t.test('sandbox: one that starts is reported so', SLOW, async (t) => {
  const other = await User.create(t);
  const starting = other.start([]);
  await until(async () => (await other.processes()).length > 1, 'a replica', PATIENT);
  // Stopped replicas keep it starting.
  const pids = (await other.processes()).map(Number);
  for (const pid of pids) process.kill(pid, 'SIGSTOP');
  await t.rejects(other.sandbox('status'), /the sandbox is starting; .*skein sandbox wait/);
  await t.rejects(other.sandbox('wait', '--timeout=1'), /is starting after 1 s; .*--timeout/);
  for (const pid of pids) process.kill(pid, 'SIGCONT');
  starting.kill('SIGTERM');
  await once(starting, 'exit');
});

t.test("sandbox: the dead node's pod gets a stand-in, and the node returns", SLOW, async (t) => {
  const isReplaced = (names: string) =>
    names.split(',').length === 3 && !names.includes(`${leader}`);
  await until(async () => isReplaced(await nodesOfWeb()), 'new pods', PATIENT);
  await t.rejects(user.sandbox('kill', 'node4'), /no node "node4"; use one of node1, node2/);
  t.equal(await user.sandbox('start'), `Started ${leader}.`);
  await user.kubectl(`wait node/${leader} --for=condition=Ready`);
  t.equal(await user.sandbox('wait'), kubeconfig);
});

t.test('sandbox: kill -9 of the command leaves no process or file', async (t) => {
  t.equal((await user.processes()).length, 4);
  command.kill('SIGKILL');
  await until(async () => (await user.processes()).length === 0, 'their end', PATIENT);
  t.strictSame(await user.files(), []);
});
