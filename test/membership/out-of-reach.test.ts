import t from 'tap';
import { UNDIALABLE_ANNOTATION } from '../../agents/common/undialable.ts';
import { memberKey, putRecord } from '../../src/membership/members.ts';
import { followOutOfReach } from '../../src/membership/out-of-reach.ts';
import { FakeInformers } from '../support/fake-informers.ts';
import { createLocalStore } from '../support/local-store.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

t.test(
  'out of reach: nodes without their pod network, and for such a node all others',
  async (t) => {
    const informers = new FakeInformers();
    const report = (name: string, status: string) => {
      const conditions = [{ type: 'NetworkUnavailable', status }];
      informers.put('Node', { metadata: { name }, status: { conditions } });
    };
    const mesh = { peers: () => [], onPeer: () => () => {} };
    const components = {
      client: informers.client,
      store: createLocalStore(),
      mesh,
      clock: new VirtualClock(),
    };
    const seen: string[] = [];
    for (const name of ['a', 'b', 'c']) report(name, name === 'c' ? 'True' : 'Unknown');
    t.teardown(followOutOfReach(components, 'a', (places) => seen.push([...places].join())));
    report('c', 'False');
    report('a', 'True');
    report('a', 'False');
    t.strictSame(seen, ['c', '', 'b,c', '']);
  },
);

t.test('out of reach: a relayed node, unless one of the two is behind NAT', async (t) => {
  const [informers, store, clock] = [new FakeInformers(), createLocalStore(), new VirtualClock()];
  const record = putRecord(memberKey('peer-b'), { peer: 'peer-b', node: 'b' });
  await store.transact({ checks: [], operations: [record] });
  const peers = () => [{ peer: 'peer-b', connected: true, via: 'peer-c', addresses: [] }];
  const mesh = { peers, onPeer: () => () => {} };
  let known: string[] = [];
  const components = { client: informers.client, store, mesh, clock };
  t.teardown(
    followOutOfReach(components, 'a', (places) => {
      known = [...places];
    }),
  );
  const withHidden = (hidden?: string) => {
    for (const name of ['a', 'b', 'c']) {
      const annotations = name === hidden ? { [UNDIALABLE_ANNOTATION]: 'd' } : {};
      informers.put('Node', { metadata: { name, annotations } });
    }
    clock.advance(60_000);
    return known.join();
  };
  t.strictSame([undefined, 'a', 'c', 'b'].map(withHidden), ['b', '', 'b', '']);
});
