/**
 * Senders that keep their source port, as statsd, syslog, SIP and games do: to the kernel each is one flow, and rules see only the first
 * packet of a flow. Whatever changes, they must reach who serves now.
 */

import t, { type Test } from 'tap';
import { WEIGHT_ANNOTATION } from '../../../../agents/common/load-balancers.ts';
import { HOSTS, type HostName, type TwoHosts } from '../../../support/two-hosts.ts';
import { cluster, service, slice } from './cluster-of-hosts.ts';

const IP = '10.96.0.10';
const NODE_PORT = 30053;
const HOST_PORT = 5353;
const EXTERNAL_IP = '203.0.113.7';
const BALANCER_IP = '203.0.113.8';
const HEARD_DEADLINE_MS = 10_000;

/** Answers every datagram at port 8080 with its pod's label. */
function serve(hosts: TwoHosts, label: string): void {
  const program = `require('node:dgram').createSocket('udp4').on('message',function(m,r){this.send('${label}',r.port,r.address)}).bind(8080)`;
  hosts.namespaces.start(label, [process.execPath, '-e', program]);
}

/** Sends from one port to each destination, without end. */
class Senders {
  readonly #last = new Map<string, string>();

  constructor(hosts: TwoHosts, from: string, destinations: Readonly<Record<string, string>>) {
    const program = `
      let port = 5000;
      for (const [name, to] of Object.entries(${JSON.stringify(destinations)})) {
        const [ip, at] = to.split(':');
        const socket = require('node:dgram').createSocket('udp4');
        socket.on('message', (text) => console.log(name + ': ' + text)).on('error', () => {});
        socket.bind(port++, () => setInterval(() => socket.send('?', Number(at), ip), 20));
      }`;
    const child = hosts.namespaces.start(from, [process.execPath, '-e', program]);
    child.stdout?.on('data', (chunk: Buffer) => {
      for (const line of chunk.toString().trim().split('\n')) {
        const [name = '', label = ''] = line.split(': ');
        this.#last.set(name, label);
      }
    });
    for (const name of Object.keys(destinations)) this.#last.set(name, 'nobody');
  }

  /** Every destination was last answered by `label`. */
  async expectAnswers(t: Test, label: string): Promise<void> {
    const deadline = performance.now() + HEARD_DEADLINE_MS;
    const isDone = () => [...this.#last.values()].every((last) => last === label);
    while (!isDone() && performance.now() < deadline) {
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    const expected = Object.fromEntries([...this.#last.keys()].map((name) => [name, label]));
    t.strictSame(Object.fromEntries(this.#last), expected, `all are answered by ${label}`);
  }
}

const INSIDE = { 'cluster IP': `${IP}:53` };
const OUTSIDE = {
  'node port': `${HOSTS.a.address}:${NODE_PORT}`,
  'external IP': `${EXTERNAL_IP}:53`,
  'load balancer': `${BALANCER_IP}:53`,
};

/** The Service as of now: with these pods behind it. */
async function route(
  hosts: TwoHosts,
  places: readonly { ip: string; node: HostName }[],
  more = {},
) {
  const port = { port: 53, protocol: 'UDP', nodePort: NODE_PORT };
  const dns = service('dns', IP, port, { externalIPs: [EXTERNAL_IP], ...more });
  const status = { loadBalancer: { ingress: [{ ip: BALANCER_IP }] } };
  const slices = [slice('dns', places, 'UDP')];
  await hosts.act('a', { do: 'cluster', services: [{ ...dns, status }], slices });
}

for (const sessionAffinity of ['None', 'ClientIP']) {
  t.test(`udp-flows: senders reach the next pod, with affinity ${sessionAffinity}`, async (t) => {
    const { hosts, one, two } = await cluster('no proxy');
    t.teardown(() => hosts.end());
    for (const label of ['one', 'two']) serve(hosts, label);
    await hosts.namespaces.ip('b', `route add 203.0.113.0/24 via ${HOSTS.a.address}`);
    // Before there are any rules, and as after a start of the process: the flows are there already.
    await hosts.addPod('a', 'client');
    const senders = [new Senders(hosts, 'client', INSIDE), new Senders(hosts, 'b', OUTSIDE)];
    const expectAnswers = async (label: string) => {
      for (const some of senders) await some.expectAnswers(t, label);
    };
    await new Promise((resolve) => setTimeout(resolve, 100));
    await hosts.act('a', { do: 'proxy', nodeName: 'a' });
    await route(hosts, [{ ip: one, node: 'a' }], { sessionAffinity });
    await expectAnswers('one');
    await route(hosts, [{ ip: two, node: 'b' }], { sessionAffinity });
    await expectAnswers('two');
    // Nobody serves for a while, and they go on.
    await route(hosts, [], { sessionAffinity });
    await new Promise((resolve) => setTimeout(resolve, 100));
    await route(hosts, [{ ip: one, node: 'a' }], { sessionAffinity });
    await expectAnswers('one');
  });
}

t.test('udp-flows: a sender to a host port reaches the pod that has it next', async (t) => {
  const { hosts } = await cluster();
  t.teardown(() => hosts.end());
  const hostPorts = [{ protocol: 'UDP', hostPort: HOST_PORT, containerPort: 8080 }] as const;
  await hosts.addPod('a', 'first', hostPorts);
  serve(hosts, 'first');
  const senders = new Senders(hosts, 'b', { 'host port': `${HOSTS.a.address}:${HOST_PORT}` });
  await senders.expectAnswers(t, 'first');
  await hosts.act('a', {
    do: 'detach',
    containerId: 'container-first',
    netnsPath: hosts.namespaces.path('first'),
    hostPorts,
  });
  await new Promise((resolve) => setTimeout(resolve, 100));
  await hosts.addPod('a', 'second', hostPorts);
  serve(hosts, 'second');
  await senders.expectAnswers(t, 'second');
});

/** The answers to one datagram from each of 400 ports, by their text. */
async function countAnswers(hosts: TwoHosts, from: string, ip: string) {
  const program = `
    const counts = {};
    let sent = 0;
    const timer = setInterval(() => {
      require('node:dgram').createSocket('udp4').on('error', () => {})
        .on('message', (text) => { counts[text] = (counts[text] ?? 0) + 1; }).send('?', 53, '${ip}');
      if (++sent < 400) return;
      clearInterval(timer);
      setTimeout(() => { console.log(JSON.stringify(counts)); process.exit(); }, 1000);
    }, 1);`;
  const output = await hosts.namespaces.run(from, [process.execPath, '-e', program]);
  return JSON.parse(output) as { one?: number; two?: number };
}

t.test('udp-flows: weighted endpoints get their shares on any node, also with Local', async (t) => {
  const { hosts, one, two } = await cluster();
  t.teardown(() => hosts.end());
  for (const label of ['one', 'two']) serve(hosts, label);
  await hosts.namespaces.ip('b', `route add 203.0.113.0/24 via ${HOSTS.a.address}`);
  const local = { externalIPs: [EXTERNAL_IP], externalTrafficPolicy: 'Local' };
  const services = [service('dns', IP, { port: 53, protocol: 'UDP' }, local)];
  const places = { one: [{ ip: one, node: 'a' }], two: [{ ip: two, node: 'b' }], none: [] };
  const weigh = (weights: Partial<Record<keyof typeof places, number>>) => {
    const slices = Object.entries(weights).map(([place, weight], index) => {
      const { metadata, ...rest } = slice('dns', places[place as keyof typeof places], 'UDP');
      const annotations = { [WEIGHT_ANNOTATION]: String(weight) };
      return { ...rest, metadata: { ...metadata, name: `dns-${index}`, annotations } };
    });
    return hosts.act('a', { do: 'cluster', services, slices });
  };
  const senders = new Senders(hosts, 'b', { 'external IP': `${EXTERNAL_IP}:53` });
  await weigh({ one: 1 });
  await senders.expectAnswers(t, 'one');
  await weigh({ two: 1 });
  await senders.expectAnswers(t, 'two');
  await weigh({ one: 1, two: 4, none: 3 });
  const { one: few = 0, two: many = 0 } = await countAnswers(hosts, 'b', EXTERNAL_IP);
  // More than five standard deviations.
  t.ok(Math.abs(few - 50) < 40 && Math.abs(many - 200) < 60, `${few} and ${many} of 400`);
});
