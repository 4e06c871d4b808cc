/**
 * Clients on and behind host a, whose servers are on host b when b loses its link. The clients send
 * nothing and have no keep-alive, like those that wait for the answer to a query.
 */

import { createInterface } from 'node:readline';
import t, { type Test } from 'tap';
import { cidrAddress, type IpFamily } from '../../../../src/lib/ip.ts';
import { HOSTS, networkOf, TwoHosts } from '../../../support/two-hosts.ts';
import { until } from '../../../support/until.ts';
import { service, slice } from './cluster-of-hosts.ts';

const FAMILIES = ['IPv4', 'IPv6'] as const;
const ADDRESSES = {
  IPv4: { prefix: '10.96.0.', external: '192.0.2.9', a: HOSTS.a.address, b: HOSTS.b.address },
  IPv6: {
    prefix: 'fd00:10:96::',
    external: '2001:db8::9',
    a: HOSTS.a.address6,
    b: HOSTS.b.address6,
  },
} as const;

/** Greets each client with `name`, and keeps the connection. */
const serverProgram = (name: string) => `
  require('node:net').createServer({ allowHalfOpen: true }, (socket) => {
    socket.on('error', () => {}).write('${name}');
  }).listen(8080, () => console.log('listening'))`;

type Target = readonly [ip: string, port: number, halfClosed?: 'half-closed'];

/** Connects to each target, and prints the states whenever one changes. */
const clientProgram = (targets: Record<string, Target>) => `
  const targets = Object.entries(${JSON.stringify(targets)});
  const states = Object.fromEntries(targets.map(([name]) => [name, 'connecting']));
  for (const [name, [ip, port, halfClosed]] of targets) {
    const set = (state) => { states[name] = String(state); console.log(JSON.stringify(states)); };
    const socket = require('node:net').connect(port, ip).on('data', set);
    socket.on('error', ({ code }) => set(code));
    if (halfClosed) socket.end();
  }`;

async function start(t: Test, family: IpFamily) {
  const hosts = new TwoHosts();
  t.teardown(() => hosts.end());
  const { namespaces } = hosts;
  await hosts.start('vxlan', FAMILIES);
  await hosts.act('a', { do: 'proxy', nodeName: 'a' });
  const run = (label: string, program: string) =>
    createInterface({
      input: namespaces.start(label, [process.execPath, '-e', program])
        .stdout as NodeJS.ReadableStream,
    });
  const at = FAMILIES.indexOf(family);
  const near = (await hosts.addPodIps('a', 'near'))[at] ?? '';
  const far = (await hosts.addPodIps('b', 'far'))[at] ?? '';
  await hosts.addPodIps('a', 'pod');
  await namespaces.add('outside');
  for (const command of [
    `link add lan type veth peer name eth0 netns ${namespaces.path('outside')}`,
    'addr add 10.79.0.1/24 dev lan',
    'addr add fd79::1/64 dev lan nodad',
    'link set lan up',
  ]) {
    await namespaces.ip('a', command);
  }
  for (const command of [
    'addr add 10.79.0.2/24 dev eth0',
    'addr add fd79::2/64 dev eth0 nodad',
    'link set eth0 up',
    'route add default via 10.79.0.1',
    '-6 route add default via fd79::1',
  ]) {
    await namespaces.ip('outside', command);
  }
  for (const label of ['near', 'far', 'b']) {
    await run(label, serverProgram(label))[Symbol.asyncIterator]().next();
  }
  const { addresses, podCidrs } = networkOf('b', FAMILIES);
  return {
    hosts,
    near,
    far,
    sliceOf: (name: string, ip: string, node: string) => ({
      ...slice(name, [{ ip, node }]),
      addressType: family,
    }),
    /** Node b with this status of its condition Ready. */
    nodeB: (status: string) => ({
      metadata: { name: 'b' },
      spec: { podCIDRs: [...podCidrs] },
      status: {
        addresses: addresses.map((address) => ({ type: 'InternalIP', address })),
        conditions: [{ type: 'Ready', status }],
      },
    }),
    /** Returns a function that gives the present state of each connection. */
    async connect(label: string, targets: Record<string, Target>) {
      let states: Record<string, string> = { all: 'connecting' };
      run(label, clientProgram(targets)).on('line', (line) => {
        states = JSON.parse(line);
      });
      await until(() => !Object.values(states).includes('connecting'), `${label} to connect`);
      return () => states;
    },
  };
}

const each = (targets: object, state: string) =>
  Object.fromEntries(Object.keys(targets).map((name) => [name, state]));

for (const family of FAMILIES) {
  t.test(`lost machines: waiting ${family} clients are reset on every path`, async (t) => {
    const { hosts, near, far, sliceOf, nodeB, connect } = await start(t, family);
    const { prefix, external, a, b } = ADDRESSES[family];
    const services = [
      service('db', `${prefix}10`, { port: 80, nodePort: 30080 }, { externalIPs: [external] }),
      service('single', `${prefix}11`, { port: 80 }),
      service('unchanged', `${prefix}12`, { port: 80 }),
      service('of-tunnel', `${prefix}14`, { port: 80 }),
      service('of-host', `${prefix}13`, { port: 80 }),
    ];
    const slices = ['db', 'single', 'unchanged'].map((name) => sliceOf(name, far, 'b'));
    const tunnel = cidrAddress(networkOf('b', [family]).podCidrs[0] ?? '');
    slices.push(sliceOf('of-host', b, 'b'), sliceOf('of-tunnel', tunnel, 'b'));
    await hosts.act('a', { do: 'cluster', services, slices, nodes: [nodeB('True')] });
    const fromOutside = { nodePort: [a, 30080], externalIp: [external, 80] } as const;
    const toPod = {
      ...fromOutside,
      clusterIp: [`${prefix}10`, 80],
      withoutOtherPod: [`${prefix}11`, 80],
      stillListed: [`${prefix}12`, 80],
      direct: [far, 8080],
      halfClosed: [far, 8080, 'half-closed'],
    } as const;
    const toHost = {
      hostNetwork: [`${prefix}13`, 80],
      ingressProxy: [`${prefix}14`, 80],
      machine: [b, 8080],
    } as const;
    const all = { ...toPod, ...toHost, bystander: [near, 8080] } as const;
    const clients = [
      await connect('pod', all),
      await connect('a', all),
      await connect('outside', fromOutside),
    ];
    const states = () => clients.map((client) => client());
    const open = { ...each(toPod, 'far'), ...each(toHost, 'b'), bystander: 'near' };
    t.strictSame(states(), [open, open, each(fromOutside, 'far')]);

    await hosts.namespaces.ip('b', 'link set eth0 down');
    await hosts.act('a', {
      do: 'cluster',
      slices: [sliceOf('db', near, 'a'), { ...sliceOf('single', far, 'b'), endpoints: [] }],
      nodes: [nodeB('Unknown')],
    });
    const reset = { ...each(all, 'ECONNRESET'), bystander: 'near' };
    const expected = [reset, { ...reset, machine: 'b' }, each(fromOutside, 'ECONNRESET')];
    await until(() => JSON.stringify(states()) === JSON.stringify(expected), 'the resets').catch(
      () => {},
    );
    t.strictSame(states(), expected, "only the host's own connection to the machine stays");
    const again = { clusterIp: toPod.clusterIp, direct: toPod.direct };
    t.strictSame((await connect('pod', again))(), { clusterIp: 'near', direct: 'ECONNREFUSED' });
  });
}

t.test('lost machines: a policy drops new connections, but holds back no reset', async (t) => {
  const { hosts, far, nodeB, connect } = await start(t, 'IPv4');
  const open = await connect('pod', { direct: [far, 8080] });
  const policy = [
    'add table ip egress',
    'add chain ip egress deny { type filter hook forward priority -2; }',
    'add rule ip egress deny ct state new tcp dport 8080 drop',
  ];
  await hosts.namespaces.run('a', ['nft', policy.join(';')]);
  await hosts.namespaces.ip('b', 'link set eth0 down');
  await hosts.act('a', { do: 'cluster', nodes: [nodeB('Unknown')] });
  await until(() => open()['direct'] === 'ECONNRESET', 'the reset');
  await t.rejects(hosts.ask('pod', far, 8080), /timed out/);
});

t.test('lost machines: the refusal ends when the host answers, or the process dies', async (t) => {
  const { hosts, far, nodeB } = await start(t, 'IPv4');
  const { namespaces } = hosts;
  await hosts.serve('far', 8081);
  const silence =
    'add table inet cut; add chain inet cut in { type filter hook input priority 0; policy drop; }';
  const hasTable = async () =>
    (await namespaces.run('a', ['nft', 'list', 'tables'])).includes('skein-lost');
  const ask = () => hosts.ask('pod', far, 8081).catch(() => 'failed');
  await namespaces.run('b', ['nft', silence]);
  await hosts.act('a', { do: 'cluster', nodes: [nodeB('Unknown')] });
  await until(hasTable, 'the refusal');
  await namespaces.run('b', ['nft', 'delete table inet cut']);
  await until(async () => !(await hasTable()), 'the end of the refusal');
  t.equal(await ask(), 'far', 'although the Node is still Unknown');

  await namespaces.run('b', ['nft', silence]);
  await until(hasTable, 'the second refusal');
  hosts.signal('a', 'SIGKILL');
  await namespaces.run('b', ['nft', 'delete table inet cut']);
  await until(async () => (await ask()) === 'far', 'the end of the lease');
  t.ok(await hasTable(), 'the table that nobody deletes refuses nothing');
});
