/** The lab's faults of ports and processes on the real kernel, with a stand-in for Skein. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile } from 'node:fs/promises';
import t from 'tap';
import { identify, isAlive } from '../../src/faults/signals.ts';
import {
  labCpu,
  labDown,
  labExhaustDescriptors,
  labHeal,
  labKill,
  labMtu,
  labPause,
  labStall,
  labStatus,
} from '../../src/lab/index.ts';
import { leftoversOf } from '../../src/lab/leftovers.ts';
import { ensureHostLink, ensureSwitch } from '../../src/lab/network.ts';
import { hostOf } from '../../src/lab/plan.ts';
import { onLab } from '../../src/lab/session.ts';
import { createState, planOf } from '../../src/lab/state.ts';
import { waitUntil } from '../../src/lab/wait.ts';
import { runCommand } from '../../src/lib/linux/command.ts';

const NAME = 'halfbroken';
/**
 * Answers each line on the main thread, and prints a tick from another thread. `open` tries to
 * open a file, and `spin` uses 50 ms of processor time.
 */
const STAND_IN = `
new worker_threads.Worker("setInterval(() => require('fs').writeSync(2, '.'), 20)", { eval: true });
const open = () => { try { fs.closeSync(fs.openSync('/')); return 'opened'; } catch (e) { return e.code; } };
const spin = () => { for (const from = process.cpuUsage(); process.cpuUsage(from).user < 50_000; ); return 'spun'; };
process.stdin.on('data', (line) => fs.writeSync(1, String(line) === 'spin' ? spin() : open()));`;
/** Answers a datagram with as many bytes as its text asks for, and a connection with 64 KiB. */
const SERVER = `const socket = dgram.createSocket('udp4').bind(7000, () =>
  net.createServer((peer) => peer.end(Buffer.alloc(65536))).listen(7000, () => console.log('up')));
socket.on('message', (text, from) => socket.send(Buffer.alloc(parseInt(text)), from.port, from.address));`;
/** Prints the pairs of IP packet sizes, question and answer, for which an answer arrives. */
const ASK = `const passed = [], HEADERS = 28;
for (const [out, back] of [[1200, 1200], [1201, 100], [100, 1201]]) {
  const socket = dgram.createSocket('udp4').on('message', () => passed.push(out + '/' + back) === 3 && end());
  socket.send(String(back - HEADERS).padEnd(out - HEADERS), 7000, process.argv[1]);
}
const end = () => { console.log(passed.sort().join(' ')); process.exit(); };
setTimeout(end, 1000);`;
const DOWNLOAD = `let bytes = 0;
net.connect(7000, process.argv[1]).on('data', (chunk) => { bytes += chunk.length; }).on('end', () => console.log(bytes));`;
const ALL_PASS = '100/1201 1200/1200 1201/100';

t.setTimeout(0);
const down = () => labDown(NAME, () => {});
await down();
t.teardown(down);
const state = await createState(NAME, {
  nodes: 3,
  witness: true,
  flags: [],
  nats: [{ hosts: ['node3'] }],
});
const plan = planOf(NAME, state);
await ensureSwitch(plan);
for (const host of plan.hosts) await ensureHostLink(plan, host);
await mkdir(hostOf(plan, 'node1').dir);
const netOf = (host: string) => `--net=/run/netns/${hostOf(plan, host).netns}`;
const nodeOn = (host: string) => [netOf(host), process.execPath, '-e'];
await once(spawn('nsenter', [...nodeOn('node1'), SERVER]).stdout, 'data');
const askNode1 = async (from: string, script = ASK) =>
  (await runCommand('nsenter', [...nodeOn(from), script, hostOf(plan, 'node1').address])).trim();
const statusOfNode1 = async () => (await labStatus(NAME)).hosts[0];

/** Starts the stand-in, and records it as a process of node1. */
async function startStandIn(role: 'skein' | 'dockerd' = 'skein') {
  const child = spawn('nsenter', [...nodeOn('node1'), STAND_IN]);
  const id = await identify(child.pid ?? 0);
  if (!id) throw new Error('the stand-in did not start');
  await onLab(NAME, (lab) => lab.saveHost(hostOf(plan, 'node1'), { [role]: id }));
  await once(child.stderr, 'data');
  const ask = async (line: string) => {
    child.stdin.write(line);
    return String(await once(child.stdout, 'data'));
  };
  return { id, ask, tick: () => once(child.stderr, 'data') };
}

const standIn = await startStandIn();

t.test(
  'lab: a wrong MTU loses only the large packets of its host, in both directions',
  async (t) => {
    await labMtu(NAME, 'node2', 1200);
    await labMtu(NAME, 'node3', 1200);
    const answers = await Promise.all(['node2', 'node3', 'witness'].map((host) => askNode1(host)));
    t.strictSame(answers, ['1200/1200', '1200/1200', ALL_PASS], 'also behind NAT');
    await runCommand('nsenter', [netOf('node2'), 'ip', 'link', 'set', 'eth0', 'mtu', '1200']);
    t.equal(await askNode1('node2', DOWNLOAD), '65536', 'a stream of small segments passes');
    await labHeal(NAME);
    t.equal(await askNode1('node3'), ALL_PASS);
  },
);

t.test('lab: a stall stops the main thread and no other, until it is healed', async (t) => {
  await labStall(NAME, 'node1');
  let answer: string | undefined;
  const asked = standIn.ask('open').then((text) => {
    answer = text;
  });
  for (let ticks = 0; ticks < 10; ticks++) await standIn.tick();
  t.equal(answer, undefined);
  t.match(await statusOfNode1(), { processFaults: { isStalled: true, isPaused: false } });
  await labHeal(NAME);
  await asked;
  t.equal(answer, 'opened');
});

t.test('lab: a process with a share of a core is throttled, until it is healed', async (t) => {
  await labCpu(NAME, 'node1', 10);
  t.equal((await statusOfNode1())?.processFaults.cpuPercent, 10);
  const beganMs = performance.now();
  await standIn.ask('spin');
  t.ok(performance.now() - beganMs > 250, '50 ms of work take several periods of 100 ms');
  await labHeal(NAME);
  t.equal((await statusOfNode1())?.processFaults.cpuPercent, undefined);
});

t.test('lab: a process without descriptors opens nothing, until it is healed', async (t) => {
  const limits = () => readFile(`/proc/${standIn.id.pid}/limits`, 'utf8');
  const before = await limits();
  await labExhaustDescriptors(NAME, 'node1');
  t.equal(await standIn.ask('open'), 'EMFILE');
  await labHeal(NAME);
  t.equal(await standIn.ask('open'), 'opened');
  t.equal(await limits(), before);
});

t.test('lab: a hung Docker leaves Skein running, and goes on when it is healed', async (t) => {
  const dockerd = await startStandIn('dockerd');
  await labPause(NAME, 'node1', 'runtime');
  await waitUntil('the pause', async () => (await statusOfNode1())?.processFaults.isRuntimePaused);
  t.equal(await standIn.ask('open'), 'opened');
  await labHeal(NAME);
  t.equal(await dockerd.ask('open'), 'opened');
});

t.test('lab: a fault that cannot be had is refused with the remedy', async (t) => {
  await t.rejects(labMtu(NAME, 'node1', 1500), /576 to 1499 bytes, not 1500; skein lab heal/);
  await t.rejects(labCpu(NAME, 'node1', 0), /1 to 100 percent, not 0; skein lab heal/);
  await t.rejects(labPause(NAME, 'witness', 'runtime'), /the witness has no container runtime/);
  await t.rejects(labStall(NAME, 'node2'), /skein does not run on node2; start it with/);
});

t.test('lab: a stalled process can be killed, and a removed lab leaves no fault', async (t) => {
  await labCpu(NAME, 'node1', 50);
  await labStall(NAME, 'node1');
  await labKill({ name: NAME, host: 'node1', wholeHost: false });
  t.notOk(await isAlive(standIn.id));
  await down();
  t.strictSame(await leftoversOf(NAME, plan.index), []);
});
