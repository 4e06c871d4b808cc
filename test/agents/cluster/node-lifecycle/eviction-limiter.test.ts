import t from 'tap';
import { EvictionLimiter } from '../../../../agents/cluster/node-lifecycle/eviction-limiter.ts';
import type { Node } from '../../../../agents/common/kinds.ts';
import { TAINT_NOT_READY } from '../../../../agents/common/taints.ts';

/** `size` nodes `<name>0`, `<name>1` and so on, of which the first `notReady` are not ready. */
function zone(name: string, notReady: number, size: number, labels = {}): Node[] {
  return Array.from({ length: size }, (_, n) => ({
    metadata: { name: `${name}${n}`, labels: { 'topology.kubernetes.io/zone': name, ...labels } },
    spec: {},
    status: { conditions: [{ type: 'Ready', status: n < notReady ? 'Unknown' : 'True' }] },
  }));
}

/** Asks for the permits of `names` in turn; a wait is given in milliseconds. */
function ask(limiter: EvictionLimiter, nodes: Node[], names: string[], nowMs = 0) {
  return names.map((name) => {
    const node = nodes.find(({ metadata }) => metadata.name === name) as Node;
    const permit = limiter.permit(node, nodes, nowMs);
    return permit.kind === 'queued' ? permit.inMs : permit.kind;
  });
}

t.test('eviction limiter: the state of a zone sets its rate', async (t) => {
  const excluded = { 'node.kubernetes.io/exclude-disruption': '' };
  const held = ['zone-unhealthy', 'zone-unhealthy'];
  const none = ['no-node-ready', 'no-node-ready'];
  const cases: readonly (readonly [string, Node[], unknown[]])[] = [
    ['two of three', zone('a', 2, 3), ['granted', 10_000]],
    ['half', zone('a', 10, 20), ['granted', 10_000]],
    ['three of five', zone('a', 3, 5), held],
    ['55 percent', zone('a', 11, 20), held],
    ['most of 50', zone('a', 30, 50), held],
    ['most of 51', zone('a', 30, 51), ['granted', 100_000]],
    ['a whole zone', [...zone('a', 5, 5), ...zone('b', 0, 1)], ['granted', 10_000]],
    ['all', zone('a', 2, 2), none],
    ['all zones', [...zone('a', 5, 5), ...zone('b', 1, 1)], none],
    ['all that count', [...zone('a', 2, 2), ...zone('b', 0, 1, excluded)], none],
    ['none counts', zone('a', 3, 3, excluded), ['granted', 10_000]],
  ];
  for (const [name, nodes, permits] of cases) {
    t.strictSame(ask(new EvictionLimiter(), nodes, ['a0', 'a1']), permits, name);
  }
});

t.test('eviction limiter: the nodes of a zone take turns', async (t) => {
  const limiter = new EvictionLimiter();
  const nodes = [...zone('a', 3, 9), ...zone('b', 1, 2)];
  t.strictSame(ask(limiter, nodes, ['a0', 'b0', 'a0']), ['granted', 'granted', 'granted']);
  t.strictSame(ask(limiter, nodes, ['a1', 'a2'], 9_999), [1, 1]);
  t.strictSame(ask(limiter, nodes, ['a2', 'a1'], 10_000), ['granted', 10_000]);
  t.strictSame(ask(limiter, zone('a', 2, 9), ['a1'], 10_001), ['granted'], 'a2 is back');
});

t.test('eviction limiter: a taint stays until no node is ready', async (t) => {
  const tainted = (node: Node): Node => ({
    ...node,
    spec: { taints: [{ key: TAINT_NOT_READY, effect: 'NoExecute' }] },
  });
  const limiter = new EvictionLimiter();
  t.strictSame(ask(limiter, zone('a', 4, 5).map(tainted), ['a0', 'a1']), ['granted', 'granted']);
  t.strictSame(ask(limiter, zone('a', 5, 5).map(tainted), ['a0']), ['no-node-ready']);
});

t.test('eviction limiter: nodes are affected when the state of a zone changes', async (t) => {
  const limiter = new EvictionLimiter();
  const counts = [1, 2, 3, 4, 5, 5, 2, 0].map(
    (down) => limiter.affected(zone('a', down, 5)).length,
  );
  t.strictSame(counts, [1, 0, 3, 0, 5, 0, 2, 0]);
});

t.test(
  'eviction limiter: a node that was told to wait is named when it is next again',
  async (t) => {
    const ofZone = (name: string, ready: string, taints: object[] = []) =>
      ({
        metadata: { name },
        spec: { taints },
        status: { conditions: [{ type: 'Ready', status: ready }] },
      }) as Node;
    const tainted = ofZone('a', 'Unknown', [
      { key: 'node.kubernetes.io/unreachable', effect: 'NoExecute' },
    ]);
    const b = ofZone('b', 'Unknown');
    const others = [b, ofZone('c', 'True'), ofZone('d', 'True')];
    const limiter = new EvictionLimiter();
    limiter.affected([tainted, ...others]);
    t.strictSame(limiter.affected([tainted, ...others]), []);
    t.notOk(limiter.isNext(b, [ofZone('a', 'Unknown'), ...others]));
    t.strictSame(limiter.affected([tainted, ...others]), [b]);
  },
);
