import t from 'tap';
import { API_RESET_DELAY_MS } from '../../../agents/common/api-replicas.ts';
import { apiEndpoints, followEndedReplicas } from '../../../src/node/worker/api-replicas.ts';
import { keyOf } from '../../../src/workers/followed.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const NAMES = ['a', 'b', 'c'];

/** A worker whose home is b. */
async function world() {
  const [store, clock] = [createLocalStore(), new VirtualClock()];
  const replicas = () => NAMES.map((node) => ({ node, peer: node, api: `${node}:6443` }));
  const components = { store, clock, replicas, first: () => 'b' };
  const put = (key: string, object: object) =>
    ({ op: 'put', key, value: Buffer.from(JSON.stringify(object)), revisionOffset: -1 }) as const;
  const setReady = async (ready: string, waitMs: number) => {
    const nodes = NAMES.map((name) => {
      const conditions = [{ type: 'Ready', status: ready.includes(name) ? 'True' : 'Unknown' }];
      return put(keyOf('Node', name), { metadata: { name }, status: { conditions } });
    });
    const slice = put(keyOf('EndpointSlice', 'kubernetes', 'default'), { ready });
    await store.transact({ checks: [], operations: [...nodes, slice] });
    clock.advance(waitMs);
  };
  await setReady('abc', 0);
  const ended: string[] = [];
  followEndedReplicas(components, ({ host }) => ended.push(host));
  return {
    setReady,
    ended,
    order: () =>
      apiEndpoints(components)
        .map(({ host }) => host)
        .join(''),
  };
}

t.test(
  "api-replicas: a worker's API port tries its home first, unless that is not ready",
  async (t) => {
    const { setReady, order } = await world();
    t.equal(order(), 'bac');
    await setReady('c', 0);
    t.equal(order(), 'cba');
    await setReady('', 0);
    t.equal(order(), 'bac');
  },
);

t.test(
  'api-replicas: a replica loses its connections if it stays away while another serves',
  async (t) => {
    const { setReady, ended } = await world();
    await setReady('bc', API_RESET_DELAY_MS - 1);
    await setReady('abc', API_RESET_DELAY_MS);
    await setReady('', API_RESET_DELAY_MS);
    t.strictSame(ended, []);
    await setReady('ac', API_RESET_DELAY_MS);
    t.strictSame(ended, ['b']);
  },
);
