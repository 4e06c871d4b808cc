/** The lab's NAT routers on the real kernel, without Docker and Skein. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import t from 'tap';
import { labNatKind, labReaddress } from '../../src/lab/host-commands.ts';
import { leftoversOf } from '../../src/lab/leftovers.ts';
import { labDown } from '../../src/lab/lifecycle.ts';
import { healLinks, labCut, labDelay } from '../../src/lab/link-faults.ts';
import { ensureHostLink, ensureSwitch } from '../../src/lab/network.ts';
import { onLab } from '../../src/lab/session.ts';
import { createState, planOf } from '../../src/lab/state.ts';
import { runCommand } from '../../src/lib/linux/command.ts';

const NAME = 'natrouters';
/** Tells each sender its address and port, on two ports. */
const MIRROR = `for (const port of [7001, 7002]) {
  const socket = dgram.createSocket('udp6').bind(port, () => port === 7002 && console.log('up'));
  socket.on('message', (_, from) =>
    socket.send(from.address.replace('::ffff:', '') + ' ' + from.port, from.port, from.address));
}`;
const ASK = `const address = process.argv[1], seen = [];
const socket = dgram.createSocket(address.includes(':') ? 'udp6' : 'udp4').bind(7000);
const end = () => { console.log(JSON.stringify(seen)); process.exit(); };
socket.on('message', (text) => seen.push('' + text) === 2 && end());
for (const port of [7001, 7002]) socket.send('?', port, address);
setTimeout(end, 1500);`;

t.setTimeout(0);
const down = () => labDown(NAME, () => {});
await down();
t.teardown(down);
const state = await createState(NAME, {
  nodes: 5,
  flags: [],
  ipFamilies: 'dual',
  nats: [
    { hosts: ['node2', 'node3'] },
    { hosts: ['node4'], kind: 'symmetric' },
    { hosts: ['node5'], kind: 'one-to-one' },
  ],
});
const plan = planOf(NAME, state);
await ensureSwitch(plan);
for (const host of plan.hosts) await ensureHostLink(plan, host);
const link = (byte: number) => `10.77.${plan.index}.${byte}`;
const nodeOn = (host: string) => [`--net=/run/netns/skein-${NAME}-${host}`, process.execPath, '-e'];
for (const host of ['node1', 'node3', 'node5']) {
  await once(spawn('nsenter', [...nodeOn(host), MIRROR]).stdout, 'data');
}
const ask = async (host: string, address: string): Promise<string[]> =>
  JSON.parse(await runCommand('nsenter', [...nodeOn(host), ASK, address]));
const twice = (text: string) => [text, text];

await t.test('lab: a cone NAT keeps the port, and a symmetric one does not', async (t) => {
  t.same(await ask('node2', link(11)), twice(`${link(101)} 7000`));
  const [outer] = plan.hosts[1]?.nat?.router.outerAddresses.slice(1) ?? [];
  t.same(await ask('node2', plan.hosts[0]?.addresses[1] ?? ''), twice(`${outer} 7000`));
  const [first = '', second = ''] = await ask('node4', link(11));
  t.match([first, second], twice(`${link(102)} `));
  t.not(first, second);
});

await t.test('lab: a host behind NAT is reached from its LAN and the machine alone', async (t) => {
  t.same(await Promise.all([ask('node1', link(13)), ask('node4', link(101))]), [[], []]);
  t.same(await ask('node2', '192.168.77.11'), twice('192.168.77.10 7000'));
  const fromMachine = await runCommand(process.execPath, [
    '-e',
    ASK.replace('7000', '0'),
    link(13),
  ]);
  t.match(JSON.parse(fromMachine), twice(`${link(254)} `));
});

await t.test('lab: 1:1 NAT translates both ways', async (t) => {
  t.same(await ask('node1', link(15)), twice(`${link(11)} 7000`));
  t.same(await ask('node5', link(11)), twice(`${link(15)} 7000`));
});

await t.test('lab: a router changes its address and its kind', async (t) => {
  await labReaddress(NAME, 'node2', link(120));
  t.same(await ask('node2', link(11)), twice(`${link(120)} 7000`));
  await t.rejects(labReaddress(NAME, 'node2', link(102)), /be free/);
  await labNatKind(NAME, 'node4', 'cone');
  t.same(await ask('node4', link(11)), twice(`${link(102)} 7000`));
});

await t.test('lab: links behind NAT are cut and lose frames', async (t) => {
  await labCut(NAME, ['node2', 'node3']);
  t.same(await ask('node2', '192.168.77.11'), []);
  await labCut(NAME, ['node1', 'node2']);
  await labDelay(NAME, { a: 'node4', b: 'node1', delayMs: 0, lossPercent: 100 });
  t.same(await Promise.all([ask('node2', link(11)), ask('node4', link(11))]), [[], []]);
  await onLab(NAME, healLinks);
  await labDelay(NAME, { a: 'node2', b: 'node1', delayMs: 20, lossPercent: 0 });
  t.equal((await ask('node2', link(11))).length, 2);
  await t.rejects(
    labDelay(NAME, { a: 'node2', b: 'node3', delayMs: 1, lossPercent: 0 }),
    /one NAT/,
  );
});

await t.test('lab: --nat takes each host once, and down removes the routers', async (t) => {
  const withNat = (...hosts: string[]) => planOf(NAME, { ...state, nodes: 2, nats: [{ hosts }] });
  t.throws(() => withNat('node3'), /--nat: the hosts are node1, node2, not "node3"/);
  t.throws(() => withNat('node2', 'node2'), /--nat: node2 is named twice/);
  await down();
  t.same(await leftoversOf(NAME, plan.index), []);
});
