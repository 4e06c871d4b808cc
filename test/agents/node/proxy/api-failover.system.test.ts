/**
 * Clients of the Service `kubernetes` on host a, whose replicas are a itself and two addresses of
 * host b. The clients send nothing and have no keep-alive, like those of a watch.
 */

import { createInterface } from 'node:readline';
import t, { type Test } from 'tap';
import type { IpFamily } from '../../../../src/lib/ip.ts';
import { HOSTS, TwoHosts } from '../../../support/two-hosts.ts';
import { until } from '../../../support/until.ts';
import { service, slice } from './cluster-of-hosts.ts';

const ADDRESSES = {
  IPv4: { service: '10.96.0.1', own: HOSTS.a.address, second: HOSTS.b.address, third: '10.78.0.3' },
  IPv6: {
    service: 'fd00:10:96::1',
    own: HOSTS.a.address6,
    second: HOSTS.b.address6,
    third: 'fd78::3',
  },
} as const;
const CLIENTS = ['pod', 'a'];

/** Tells each client the address that it has reached, and keeps the connection. */
const SERVER = `require('node:net').createServer((socket) => {
  socket.on('error', () => {}).write(socket.localAddress.replace('::ffff:', ''));
}).listen(6443, () => console.log('listening'))`;

/** Opens connections, and prints their states whenever one changes. */
const clientProgram = (ip: string, count: number) => `
  const states = Array(${count}).fill('connecting');
  states.forEach((_, at) => {
    const set = (state) => { states[at] = String(state); console.log(JSON.stringify(states)); };
    require('node:net').connect(443, '${ip}').on('data', set).on('error', ({ code }) => set(code));
  })`;

async function start(t: Test, family: IpFamily) {
  const hosts = new TwoHosts();
  t.teardown(() => hosts.end());
  const addresses = ADDRESSES[family];
  const { namespaces } = hosts;
  await hosts.start('vxlan', ['IPv4', 'IPv6']);
  const third = family === 'IPv4' ? `${addresses.third}/24` : `${addresses.third}/64 nodad`;
  await namespaces.ip('b', `addr add ${third} dev eth0`);
  const run = (label: string, program: string) =>
    createInterface({
      input: namespaces.start(label, [process.execPath, '-e', program])
        .stdout as NodeJS.ReadableStream,
    });
  for (const host of ['a', 'b']) await run(host, SERVER)[Symbol.asyncIterator]().next();
  await hosts.act('a', { do: 'proxy', nodeName: 'a' });
  await hosts.addPodIps('a', 'pod');
  return {
    hosts,
    ...addresses,
    route(replicas: readonly string[], more: { isApiFit?: boolean } = {}) {
      const endpoints = replicas.map((ip) => ({ addresses: [ip] }));
      const ports = [{ port: 6443 }];
      const slices = [{ ...slice('kubernetes', []), addressType: family, ports, endpoints }];
      const services = [service('kubernetes', addresses.service, { port: 443 })];
      return hosts.act('a', { do: 'cluster', services, slices, ...more });
    },
    /** Connects from the pod and from the host. Returns a function that gives the present states. */
    async connect(count = 8): Promise<() => string[]> {
      const states = CLIENTS.map(() => ['connecting']);
      for (const [at, label] of CLIENTS.entries()) {
        run(label, clientProgram(addresses.service, count)).on('line', (line) => {
          states[at] = JSON.parse(line);
        });
      }
      await until(() => !states.flat().includes('connecting'));
      return () => states.flat();
    },
    untilPreferred: (isWanted: boolean) =>
      until(
        async () => {
          const rules = await namespaces.run('a', ['nft', 'list', 'tables']);
          return rules.includes('skein-api') === isWanted;
        },
        `the table of the own API to ${isWanted ? 'exist' : 'go'}`,
      ),
  };
}

const distinct = (states: () => string[]): string[] => [...new Set(states())].sort();

for (const family of ['IPv4', 'IPv6'] as const) {
  t.test(`api-failover: ${family} clients use their own replica only while it works`, async (t) => {
    const { hosts, own, second, route, connect, untilPreferred } = await start(t, family);
    await route([own]);
    t.strictSame(distinct(await connect()), [own], 'the only replica is used, fit or not');
    await route([own, second]);
    t.strictSame(distinct(await connect()), [second], 'an unfit one is not');
    await route([own, second], { isApiFit: true });
    await untilPreferred(true);
    const open = await connect();
    t.strictSame(distinct(open), [own]);

    hosts.signal('a', 'SIGSTOP');
    await until(() => !open().includes(own), 'the connections to the frozen process to end');
    t.strictSame(distinct(open), ['ECONNRESET']);
    t.strictSame(distinct(await connect()), [second], 'while the process is frozen');
    hosts.signal('a', 'SIGCONT');
    await untilPreferred(true);

    await route([own, second], { isApiFit: false });
    await untilPreferred(false);
    await route([own, second], { isApiFit: true });
    await untilPreferred(true);
    hosts.signal('a', 'SIGKILL');
    await untilPreferred(false);
    t.strictSame(distinct(await connect()), [second], 'while the process is dead');
  });

  t.test(`api-failover: idle ${family} connections to a lost replica are reset`, async (t) => {
    const { hosts, second, third, route, connect } = await start(t, family);
    await route([second, third]);
    const open = await connect(16);
    const before = open();
    t.strictSame(distinct(open), [second, third]);
    await hosts.namespaces.ip('b', `addr del ${third}/${family === 'IPv4' ? 24 : 64} dev eth0`);
    await route([second]);
    await until(() => !open().includes(third), 'the connections to the lost replica to end');
    t.strictSame(
      open(),
      before.map((ip) => (ip === third ? 'ECONNRESET' : ip)),
    );
  });
}
