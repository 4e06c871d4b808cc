import t from 'tap';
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
