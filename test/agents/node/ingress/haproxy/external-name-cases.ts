/** ExternalName backends, from a DNS server of the test to a real HAProxy. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:http';
import packet from 'dns-packet';
import type { Test } from 'tap';
import { nodeAgent } from '../../../../../agents/node/common/node-agent.ts';
import {
  ExternalEndpoints,
  type HostNetwork,
} from '../../../../../agents/node/ingress/external-endpoints.ts';
import type { Haproxy } from '../../../../../agents/node/ingress/haproxy/haproxy.ts';
import { lookUp, ownAddresses } from '../../../../../agents/node/ingress/host-network.ts';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { ask } from '../../../../e2e/ingress/clients.ts';
import { TestCluster } from '../../../cluster/support.ts';
import { agentDeps } from '../../common/agent-deps.ts';
import { createProxy, echoAs } from './harness.ts';
import { hostTo, httpAt, LOOPBACK, stateOf, targetAt } from './models.ts';

const [HTTP, PORT] = [28000, 8123];
/** Addresses of the test's own network namespace. */
const [ONE, TWO] = ['198.51.100.1', '198.51.100.2'];
const RCODES = { SERVFAIL: 2, NXDOMAIN: 3 };

export function externalNameCases(t: Test): void {
  t.test("an ExternalName leads to no address of the node's idle bridge", async (t) => {
    // As docker0 without containers: it has no carrier, and yet its address is the node's.
    const name = '198.51.100.3';
    await runCommand('ip', ['link', 'add', 'idle', 'up', 'type', 'veth']);
    t.teardown(() => runCommand('ip', ['link', 'delete', 'idle']));
    await runCommand('ip', ['address', 'add', name, 'dev', 'idle']);
    const cluster = await TestCluster.start();
    t.teardown(() => cluster.stop());
    const host = { lookUp, addresses: ownAddresses, clusterRanges: ['10.244.0.0/16'] };
    const endpoints = await startEndpoints(t, { client: cluster.client, clock: systemClock }, host);
    const found = () => endpoints.of({ name, port: PORT, source: 'Service/shop/near' });
    await waitUntil('the check', async () => {
      await cluster.pass(1);
      return found() !== undefined;
    });
    t.same(found(), []);
    t.match(endpoints.endRound(), [{ message: /an address of a node/ }]);
  });

  t.test('haproxy: an ExternalName follows DNS, and outlasts its failure', async (t) => {
    for (const ip of [ONE, TWO]) await runCommand('ip', ['address', 'add', ip, 'dev', 'lo']);
    for (const ip of [ONE, TWO, LOOPBACK]) {
      const server = createServer(echoAs(ip)).listen(PORT, ip);
      t.teardown(() => server.close());
    }
    const dns = await startDns(t);
    const cluster = await TestCluster.start();
    t.teardown(() => cluster.stop());
    const { proxy, successor, reloads } = await createProxy(t);
    const external = { name: 'far.test', port: PORT, source: 'Service/shop/far' };
    const listeners = [httpAt(HTTP, [hostTo('', targetAt(80, { external }))])];

    /** The function that waits until a process of Skein shows this answer and problem. */
    const processOf = async (haproxy: Haproxy) => {
      const host = {
        lookUp: (name: string) => lookUp(name, dns.server),
        addresses: async () => [],
        clusterRanges: ['10.244.0.0/16'],
      };
      // Refreshes are a hundred times as frequent.
      const clock = {
        ...systemClock,
        after: (ms: number, action: () => void) => systemClock.after(ms / 100, action),
      };
      const endpoints = await startEndpoints(t, { client: cluster.client, clock }, host);
      const state = stateOf(listeners, {
        endpointsOf: () => endpoints.of(external),
      });
      return (expected: string | number, problem = /^$/) =>
        waitUntil(`${expected} ${problem}`, async () => {
          await cluster.pass(1);
          await haproxy.sync(state);
          const problems = endpoints.endRound().map(({ message }) => message);
          const { echo, status } = await ask(LOOPBACK, `http://x.test:${HTTP}/`);
          return (echo?.backend ?? status) === expected && problem.test(problems.join());
        });
    };
    const until = await processOf(proxy);
    dns.answer = ONE;
    await until(ONE);
    const before = await reloads();
    dns.answer = LOOPBACK;
    await until(503, /leads to 127\.0\.0\.1, a loopback address/);
    dns.answer = 'NXDOMAIN';
    await until(503, /has no address in DNS/);
    dns.answer = TWO;
    await until(TWO);
    t.equal(await reloads(), before);
    dns.answer = 'SERVFAIL';
    await t.resolves(
      (await processOf(successor()))(TWO, /no answer from DNS \(ESERVFAIL\)/),
      'also after a restart',
    );
  });
}

/** Answers every query with an IPv4 address, or with a code of RCODES. */
async function startDns(t: Test): Promise<{ server: string; answer: string }> {
  const socket = createSocket('udp4').bind(0, LOOPBACK);
  t.teardown(() => socket.close());
  await once(socket, 'listening');
  const dns = { server: `${LOOPBACK}:${socket.address().port}`, answer: 'SERVFAIL' };
  socket.on('message', (message, from) => {
    const { id, questions = [] } = packet.decode(message);
    const flags = RCODES[dns.answer as keyof typeof RCODES] ?? 0;
    const answers = questions
      .filter(({ type }) => type === 'A' && flags === 0)
      .map(({ name }) => ({ type: 'A' as const, name, ttl: 1, data: dns.answer }));
    socket.send(
      packet.encode({ type: 'response', id, flags, questions, answers }),
      from.port,
      from.address,
    );
  });
  return dns;
}

async function startEndpoints(t: Test, given: Parameters<typeof agentDeps>[1], host: HostNetwork) {
  const agent = nodeAgent(
    agentDeps(t, given, 'node1'),
    { name: 'ingress' },
    (context) => new ExternalEndpoints({ ...context, host }, () => {}),
  );
  await agent.start();
  return agent.ask(async (endpoints) => endpoints);
}
