import t from 'tap';
import { withHost } from '../../src/lab/add-host.ts';
import { LAB_NODES_MAX } from '../../src/lab/plan.ts';
import { type AddedHost, type LabState, planOf } from '../../src/lab/state.ts';

const LAB: LabState = { index: 3, nodes: 3, flags: [], hosts: {}, cuts: [], delays: [] };
const NORTH = { clusters: [{ name: 'north', hosts: ['node2'] }] };
const REPLICA = { isWorker: false };

const grown = (state: LabState, ...hosts: AddedHost[]): LabState =>
  hosts.reduce((before, added) => withHost('lab', before, added).state, state);

t.test('lab add: further hosts get the next names, and change no other host', async (t) => {
  const before = { ...LAB, ...NORTH, workers: 1, witness: true };
  const after = grown(before, REPLICA, { isWorker: true, cluster: 'north' });
  const { hosts } = planOf('lab', after);
  t.strictSame(
    hosts.map(({ name, address, isWorker, cluster }) => [name, address, isWorker, cluster]),
    [
      ['node1', '10.77.3.11', undefined, undefined],
      ['node2', '10.77.3.12', undefined, 'north'],
      ['node3', '10.77.3.13', true, undefined],
      ['node4', '10.77.3.14', undefined, undefined],
      ['node5', '10.77.3.15', true, 'north'],
      ['witness', '10.77.3.10', undefined, undefined],
    ],
  );
  t.strictSame(hosts.toSpliced(3, 2), planOf('lab', before).hosts);
});

t.test("lab add: a host runs the programs of its cluster's first host", async (t) => {
  const programs = { node1: '/new/skein', node2: '/old/skein' };
  const before = { ...LAB, ...NORTH, programs, containerds: { node2: '/bin/containerd' } };
  const after = grown(before, REPLICA, { ...REPLICA, cluster: 'north' });
  t.strictSame(after.programs, { ...programs, node4: '/new/skein', node5: '/old/skein' });
  t.strictSame(after.containerds, { node2: '/bin/containerd', node5: '/bin/containerd' });
});

t.test('lab add: a host without a place is refused, with the remedy', async (t) => {
  const taken = /node4 needs the address 10.77.3.14, which node2 uses; .*readdress node2/;
  for (const [state, added, message] of [
    [{ nodes: LAB_NODES_MAX }, REPLICA, /has 50 hosts already; .*skein lab hollow/],
    [NORTH, { ...REPLICA, cluster: 'south' }, /its clusters are main, north/],
    [{ addresses: { node2: '10.77.3.14' } }, REPLICA, taken],
    [{ nats: [{ hosts: ['node2'], outerByte: 14 }] }, REPLICA, taken],
  ] as const) {
    t.throws(() => grown({ ...LAB, ...state }, added), { code: 'config-invalid', message });
  }
});
