import t, { type Test } from 'tap';
import type { MeshLink } from '../../../../../agents/node/common/members.ts';
import type { FaultLease } from '../../../../../src/faults/types.ts';
import { saveCounters } from '../../../../../src/features/chaos/faults/saved-counters.ts';
import type { NodeOrder } from '../../../../../src/features/chaos/kinds/injection.ts';
import {
  cutOf,
  measurePartition,
} from '../../../../../src/features/chaos/node/injectors/node-partition.ts';
import type { KubeObject } from '../../../../../src/resources/types.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';
import { testdir } from '../../../../support/testdir.ts';
import { injectorContext, NO_MEMBERS } from '../support/context.ts';

const RANGES = { target: '10.244.1.0/24', other: '10.244.2.0/24' };
const ROUTER = '192.0.2.1';

const link = (node: string | undefined, fields: Partial<MeshLink> = {}) =>
  ({ node, address: ROUTER, dialledBy: 'peer', isRelayed: false, ...fields }) as MeshLink;

/** Returns the context of a partition of node1 and `target`, for links that all answer. */
function partition(t: Test) {
  const informers = new FakeInformers();
  for (const [name, range] of Object.entries(RANGES))
    informers.put('Node', { metadata: { name }, spec: { podCIDRs: [range] } } as KubeObject);
  const directory = `${testdir(t)}/files`;
  return (links: MeshLink[], { packetsDropped = 1, remainingMs = 1 } = {}) => {
    const lease = { directory, remainingMs: () => remainingMs } as FaultLease;
    saveCounters(lease, { packetsDropped });
    const members = { ...NO_MEMBERS, links: () => links, answeringLinks: async () => links };
    const spec = { nodeOrder: { peers: [RANGES.other] } as unknown as NodeOrder };
    return injectorContext({ lease, spec, members, targets: [], client: informers.client });
  };
}

t.test('node partition: a router is spared only if no other node comes from it', async (t) => {
  const withLinks = partition(t);
  t.strictSame(cutOf(withLinks([link('target')])).closed?.except, [ROUTER]);
  const shared = cutOf(withLinks([link('target'), link('other')]));
  t.strictSame(shared.closed?.except, []);
  t.strictSame(shared.peers, [RANGES.other], 'clients behind it still reach the node');
  t.strictSame(cutOf(withLinks([link('other', { dialledBy: 'self' })])).peers, [
    RANGES.other,
    ROUTER,
  ]);
});

t.test('node partition: a node is isolated when only targets answer', async (t) => {
  const withLinks = partition(t);
  for (const [name, answering, nodesIsolated, peersReached] of [
    ['a target', link('target'), 1, 0],
    ['another node', link('other'), 0, 1],
    ['a witness', link(undefined), 0, 1],
    ['through a relay', link('other', { isRelayed: true }), 0, 0],
  ] as const) {
    t.has(await measurePartition(withLinks([answering])), { nodesIsolated, peersReached }, name);
  }
  t.strictSame(await measurePartition(withLinks([], { packetsDropped: 0 })), {}, 'before the cut');
  t.strictSame(
    await measurePartition(withLinks([link('other')], { remainingMs: 0 })),
    {},
    'after it',
  );
});
