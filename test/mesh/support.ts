/** Mesh nodes over loopback for tests: started on free ports, admitted to each other, stopped at the end. */

import { type AddressInfo, connect as connectTcp, createServer, type Socket } from 'node:net';
import type { Clock } from '../../src/lib/clock.ts';
import { ThreadCalls } from '../../src/lib/event-loop/thread-calls.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import type { Registry } from '../../src/lib/metrics.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { createIdentity } from '../../src/mesh/identity.ts';
import type { MeshLimits } from '../../src/mesh/limits.ts';
import { createMesh, type MeshNode } from '../../src/mesh/mesh.ts';
import type { PeerAddressesOptions } from '../../src/mesh/peer-addresses.ts';
import { relayMesh } from '../../src/mesh/relay/mesh-relay.ts';
import { RelayedMesh } from '../../src/mesh/relay/relayed-mesh.ts';
import { connectedPorts } from '../support/connected-ports.ts';
import { pacedClock } from '../support/paced-clock.ts';
import { until } from '../support/until.ts';

type Teardown = { teardown(action: () => Promise<void> | void): void };

export type NodeOptions = PeerAddressesOptions & {
  /** Default: the paced clock. */
  readonly clock?: Clock;
  readonly identity?: Uint8Array;
  readonly listen?: readonly string[];
  readonly limits?: Partial<MeshLimits>;
  readonly metered?: boolean;
  readonly gossip?: boolean;
  readonly announce?: readonly string[];
  readonly dialFrom?: string;
  readonly metrics?: Registry;
};

let seed = 1;

/** True: use the nodes through a relay between threads, see relayed.slow.test.ts. */
export const relay = { on: false };

/** The makers of the next nodes, in turns; see last-release.slow.test.ts. */
export const makers = [createMesh];

/** A mesh node on a free loopback port; stops when the test ends. */
export async function startNode(t: Teardown, options: NodeOptions = {}): Promise<MeshNode> {
  const create = makers.shift() ?? createMesh;
  makers.push(create);
  const mesh = await create(
    {
      logger: silentLogger,
      clock: options.clock ?? pacedClock,
      random: seededRandom(seed++),
      ...(options.metrics && { metrics: options.metrics }),
    },
    {
      ...options,
      identity: options.identity ?? (await createIdentity()).bytes,
      listen: options.listen ?? ['/ip4/127.0.0.1/tcp/0'],
      limits: options.limits ?? {},
    },
  );
  t.teardown(() => mesh.stop());
  return relay.on ? relayed(t, mesh) : mesh;
}

/** Returns `mesh` through a relay between threads. */
function relayed(t: Teardown, mesh: MeshNode): MeshNode {
  const fail = (error: unknown) => {
    throw error;
  };
  const [near, far] = connectedPorts();
  const calls = new ThreadCalls(near, fail);
  relayMesh(mesh, new ThreadCalls(far, fail));
  t.teardown(() => calls.end());
  const facts = { self: mesh.self, incarnation: mesh.incarnation, addresses: mesh.addresses() };
  const user = new RelayedMesh(calls, silentLogger, facts);
  // `introduce` has other parameters there; these tests do not use it.
  return user as unknown as MeshNode;
}

/** Admits all nodes to each other. */
export function admitAll(nodes: readonly MeshNode[]): void {
  const members = new Map(nodes.map((node) => [node.self, node.addresses()]));
  for (const node of nodes) node.admit(members);
}

/** Starts `count` nodes that are members of each other and connected. */
export async function startCluster(
  t: Teardown,
  count: number,
  options: NodeOptions = {},
): Promise<MeshNode[]> {
  const nodes = await Promise.all(Array.from({ length: count }, () => startNode(t, options)));
  admitAll(nodes);
  const connected = (node: MeshNode) => node.peers().filter((peer) => peer.connected).length;
  await until(() => nodes.every((node) => connected(node) === count - 1));
  return nodes;
}

/** A TCP relay that can stop forwarding without closing anything: a silent host. */
export async function startRelay(t: Teardown, targetPort: number): Promise<Relay> {
  const sockets = new Set<Socket>();
  const forward: Relay['forward'] = (data, to) => void to.write(data);
  const relay = { silent: false, port: 0, connections: 0, forward };
  const server = createServer((near) => {
    relay.connections++;
    const far = connectTcp(targetPort, '127.0.0.1');
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(from);
      from.on('data', (data: Buffer) => {
        if (!relay.silent) relay.forward(data, to);
      });
      from.on('close', () => {
        if (!relay.silent) to.destroy();
      });
      from.on('error', () => {});
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  relay.port = (server.address() as AddressInfo).port;
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return relay;
}

/**
 * A relay that breaks the first connection at `end`, in the last step of the Noise handshake.
 * libp2p still reports that connection as opened.
 */
export async function startBreakingRelay(
  t: Teardown,
  targetPort: number,
  end: 'dialler' | 'listener',
): Promise<Relay> {
  const relay = await startRelay(t, targetPort);
  // A Noise message of length 1 is invalid, because its authentication tag alone is longer.
  const invalidMessage = Uint8Array.of(0, 1, 0);
  let isBroken = false;
  relay.forward = (data, to) => {
    const receiver = to.remotePort === targetPort ? 'listener' : 'dialler';
    // Each end receives one long packet in the handshake: its last, with the peer's identity.
    const breaks = !isBroken && receiver === end && data.length > 100;
    isBroken ||= breaks;
    to.write(breaks ? Buffer.concat([data, invalidMessage]) : data);
  };
  return relay;
}

export type Relay = {
  silent: boolean;
  /** Passes on the bytes of either direction; a test may replace it. */
  forward(data: Buffer, to: Socket): void;
  readonly port: number;
  readonly connections: number;
};

/** The TCP port a node listens on. */
export function portOf(node: MeshNode): number {
  return Number(/\/tcp\/(\d+)/.exec(node.addresses()[0] ?? '')?.[1]);
}
