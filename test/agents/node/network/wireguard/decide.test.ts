import t from 'tap';
import {
  decideKeys,
  type Peer,
  planTunnels,
} from '../../../../../agents/node/network/wireguard/decide.ts';
import type { OwnKey } from '../../../../../agents/node/network/wireguard/keys.ts';
import type { KeyRecord } from '../../../../../agents/node/network/wireguard/records.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';

const AGE_MS = 1000;

/** Nodes that each read the log of published records at their own pace. */
function cluster(seed: number) {
  const random = seededRandom(seed);
  const log: { readonly name: string; readonly record: KeyRecord }[] = [];
  const nodes = ['a', 'b', 'c', 'd'].map((name) => {
    return { name, keys: [] as readonly OwnKey[], plan: planTunnels([], []), seen: 0, request: '' };
  });
  const newKeyPair = () => ({ privateKey: '', publicKey: `${random.int(0, 1e8)}` });
  const step = (node: (typeof nodes)[number], nowMs: number, seen = log.length): void => {
    node.seen = seen;
    const records = new Map(log.slice(0, seen).map(({ name, record }) => [name, record]));
    records.delete(node.name);
    const peers = [...records].map(
      ([name, record]): Peer => ({
        name,
        address: name,
        podCidrs: [name],
        record,
        isUndialable: false,
        isWorker: false,
      }),
    );
    node.keys = decideKeys(node.keys, peers, {
      nowMs,
      keyAgeMsMax: AGE_MS,
      request: node.request,
      newKeyPair,
    });
    node.plan = planTunnels(node.keys, peers);
    log.push({ name: node.name, record: node.plan.record });
  };
  const settle = (nowMs: number, alive = nodes): string => {
    for (let round = 0; round < 12; round++) for (const node of alive) step(node, nowMs);
    return nodes.map(({ keys }) => keys.map(({ generation }) => generation)).join(' ');
  };
  /** Every route leads to a device that has the sender's key, and whose key the sender has. */
  const isConnected = (): boolean =>
    nodes.every((from) =>
      nodes.every((to) => {
        const dev = from.plan.routes.find(({ dst }) => dst === to.name)?.dev;
        const ends = [from, to].map(({ plan }) => plan.devices.find(({ name }) => name === dev));
        const knows = (end: number) =>
          ends[end]?.peers.some(({ publicKey }) => publicKey === ends[1 - end]?.key.publicKey);
        return from === to || (knows(0) && knows(1));
      }),
    );
  return { random, log, nodes, step, settle, isConnected };
}

t.test(
  'wireguard: no order of steps and stale views disconnects a pair in a rotation',
  async (t) => {
    for (let seed = 1; seed <= 10; seed++) {
      const { random, log, nodes, step, settle, isConnected } = cluster(seed);
      settle(0);
      let steps = 0;
      for (; steps < 300 && isConnected(); steps++) {
        const node = random.pick(nodes);
        step(node, steps * 100, random.int(node.seen, log.length));
      }
      t.equal(steps, 300, `seed ${seed}`);
      t.ok((nodes[0]?.keys[0]?.generation ?? 0) >= 2, 'both devices were replaced');
    }
  },
);

t.test('wireguard: keys rotate once by age, and once for each request', async (t) => {
  const { nodes, settle } = cluster(1);
  t.equal(settle(0), '0 0 0 0');
  t.equal(settle(AGE_MS - 1), '0 0 0 0');
  t.equal(settle(AGE_MS), '1 1 1 1');
  for (const node of nodes) node.request = 'now';
  t.equal(settle(AGE_MS), '2 2 2 2');
  for (const node of nodes) node.request = '';
  t.equal(settle(AGE_MS), '2 2 2 2', 'removing the annotation is no request');
});

t.test('wireguard: a node whose process is dead stays connected by the old keys', async (t) => {
  const { nodes, settle, isConnected } = cluster(1);
  settle(0);
  for (const nowMs of [AGE_MS, 5 * AGE_MS]) {
    t.equal(settle(nowMs, nodes.slice(1)), '0 1,0 1,0 1,0');
    t.ok(isConnected());
  }
  t.equal(settle(5 * AGE_MS), '2 2 2 2', 'the overdue rotation follows its return');
});

t.test('wireguard: of two nodes in lockstep only one starts the handshake', async (t) => {
  const { nodes, log, step } = cluster(1);
  const pair = nodes.slice(0, 2);
  const starters = [1, 2, 3, 4].map(() => {
    const seen = log.length;
    for (const node of pair) step(node, 0, seen);
    return pair.filter(({ plan }) => plan.devices[0]?.peers[0]?.keepalive).length;
  });
  t.strictSame(starters, [0, 0, 1, 2]);
});

t.test('wireguard: keys rotate once when the clock goes back before their making', async (t) => {
  const { settle } = cluster(1);
  t.strictSame([settle(1e9), settle(0), settle(1)], ['0 0 0 0', '1 1 1 1', '1 1 1 1']);
});
