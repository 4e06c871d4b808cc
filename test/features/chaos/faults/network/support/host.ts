/**
 * Makes this process's network namespace a node: pods behind veth pairs, Services, a node port, and a
 * machine outside. All of them echo UDP and TCP.
 */

import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { runCommand } from '../../../../../../src/lib/linux/command.ts';
import { tcpSocketIn } from '../../../../../../src/lib/linux/network-namespace.ts';
import { TestNamespaces } from '../../../../../support/netns.ts';
import { type Endpoint, inNamespace, udpIn } from './traffic.ts';

export type Machine = {
  readonly name: string;
  readonly link: string;
  readonly netnsPath: string;
  readonly ips: readonly [string, string];
};

export type TestHost = Readonly<Record<(typeof NAMES)[number], Machine>> & {
  /** The tables, links and queueing disciplines of the node. */
  state(): Promise<string>;
  end(): Promise<void>;
};

export const OWN_NAMESPACE = '/proc/self/ns/net';
export const ECHO_PORT = 7;
export const at = (address: string, port = ECHO_PORT): Endpoint => ({ address, port });
/** By their backends. */
export const SERVICES = {
  one: '10.96.0.1',
  one6: 'fd96::1',
  oneAndTwo: '10.96.0.2',
  outside: '10.96.0.3',
} as const;
/** Both are masqueraded. `remote` stands for a pod of another node. */
export const NODE_PORTS = { one: at('10.9.0.1', 30001), remote: at('10.9.0.1', 30002) };

const NAMES = ['client', 'one', 'two', 'limited', 'remote', 'outside'] as const;

const NAT = `table inet services {
  chain translate {
    ip daddr ${SERVICES.one} dnat ip to 10.9.0.11
    ip6 daddr ${SERVICES.one6} dnat ip6 to fd09::11
    ip daddr ${SERVICES.oneAndTwo} dnat ip to numgen inc mod 2 map { 0 : 10.9.0.11, 1 : 10.9.0.12 }
    ip daddr ${SERVICES.outside} dnat ip to 10.9.0.15
    meta l4proto { tcp, udp } th dport 30001 meta mark set 0x4000 dnat ip to 10.9.0.11:${ECHO_PORT}
    meta l4proto { tcp, udp } th dport 30002 meta mark set 0x4000 dnat ip to 10.9.0.14:${ECHO_PORT}
  }
  chain prerouting { type nat hook prerouting priority -100; jump translate; }
  chain output { type nat hook output priority -100; jump translate; }
  chain postrouting {
    type nat hook postrouting priority 100
    meta mark & 0x4000 != 0 masquerade
    oifname "outside" masquerade
  }
  chain forward {
    type filter hook forward priority 0
    # As NetworkPolicies do, this relies on a packet's link.
    fib saddr . iif oif missing meta nfproto ipv4 drop
  }
}`;

export async function startHost(): Promise<TestHost> {
  const namespaces = new TestNamespaces();
  const sysctls = ['ipv4.ip_forward=1', 'ipv6.conf.all.forwarding=1'];
  await runCommand(
    'sysctl',
    [...sysctls, 'ipv6.conf.default.accept_dad=0'].map((s) => `net.${s}`),
  );
  await batch(['link set lo up', 'route add 10.96.0.0/16 dev lo table default']);
  const machines: [string, Machine][] = [];
  const servers = [...echo('node', OWN_NAMESPACE)];
  for (const [index, name] of NAMES.entries()) {
    const ips = [`10.9.0.1${index}`, `fd09::1${index}`] as const;
    await batch([
      `link add ${name} type veth peer name eth0 netns ${await namespaces.add(name)}`,
      `addr add 10.9.0.1/32 dev ${name}`,
      `addr add fd09::1/128 dev ${name}`,
      `link set ${name} up`,
      ...ips.map((ip) => `route add ${ip} dev ${name}`),
    ]);
    const inside = [
      'link set eth0 up',
      `addr add ${ips[0]}/32 dev eth0`,
      `addr add ${ips[1]}/128 dev eth0 nodad`,
      ...['10.9.0.1', 'fd09::1'].map(
        (gateway) => `route add default via ${gateway} dev eth0 onlink`,
      ),
    ];
    await namespaces.run(name, ['ip', '-batch', '-'], `${inside.join('\n')}\n`);
    machines.push([name, { name, link: name, netnsPath: namespaces.path(name), ips }]);
    servers.push(...echo(name, namespaces.path(name)));
  }
  await runCommand('nft', ['-f', '-'], { input: NAT });
  return {
    ...(Object.fromEntries(machines) as Record<(typeof NAMES)[number], Machine>),
    async state() {
      const show = 'nft list ruleset; ip -o link; tc qdisc; tc filter show dev limited ingress';
      return (await runCommand('sh', ['-ec', show])).replace(/^.*(index|installed).*$/gm, '');
    },
    async end() {
      for (const server of servers) server.close();
      await namespaces.end();
    },
  };
}

/** An open TCP connection to an echo server. */
export async function connect(path: string, { address, port }: Endpoint): Promise<Socket> {
  const socket = tcpSocketIn(path, 4).connect(port, address).setNoDelay();
  await once(socket, 'connect');
  return socket;
}

/** The time until `bytes` have come back. */
export async function echoMs(socket: Socket, bytes = 1): Promise<number> {
  const start = performance.now();
  const { promise, resolve } = Promise.withResolvers<void>();
  let missing = bytes;
  const count = ({ length }: Buffer): void => {
    missing -= length;
    if (missing <= 0) resolve();
  };
  socket.on('data', count).write(Buffer.alloc(bytes));
  await promise;
  socket.off('data', count);
  return performance.now() - start;
}

function batch(lines: readonly string[]): Promise<string> {
  return runCommand('ip', ['-batch', '-'], { input: `${lines.join('\n')}\n` });
}

/** A UDP reply starts with the server's name. */
function echo(name: string, path: string): { close(): void }[] {
  const udp = udpIn(path, '::', ECHO_PORT);
  udp.on('message', (text, from) => udp.send(`${name} ${text}`, from.port, from.address));
  const tcp = createServer({ noDelay: true }, (socket) =>
    socket.on('error', () => {}).pipe(socket),
  );
  return [udp, inNamespace(path, () => tcp.listen(ECHO_PORT))];
}
