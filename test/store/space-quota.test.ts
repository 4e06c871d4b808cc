import t from 'tap';
import { createReplicatedStore } from '../../src/store/replicated-store.ts';
import { SpaceQuota } from '../../src/store/space-quota.ts';
import { StoreState } from '../../src/store/state.ts';
import type { Need, Operation } from '../../src/store/types.ts';
import { applyAtOnce } from '../support/local-store.ts';
import { del, put } from '../support/store-values.ts';

const QUOTA_BYTES = 100_000;
const text = (bytes: number) => ({ text: 'x'.repeat(bytes) });

function setUp() {
  const state = new StoreState();
  const quota = new SpaceQuota(state, { quotaBytes: QUOTA_BYTES });
  const store = createReplicatedStore({ state, consensus: applyAtOnce(state), gates: [quota] });
  const write = (...operations: Operation[]) => store.transact({ checks: [], operations });
  return { state, quota, store, write };
}

/** A store with less than 2 kB of free quota. */
async function nearlyFull() {
  const made = setUp();
  for (let n = 0; n < 10; n++) await made.write(put(`/core/configmaps/n/a${n}`, text(9_700)));
  return made;
}

t.test(
  'quota: usage is the text and keys of the current objects, regardless of history',
  async (t) => {
    const { state, write } = setUp();
    const expected = () => {
      let bytes = 0;
      for (const object of state.view('/').values())
        bytes += object.key.length + object.bytes.length;
      return bytes;
    };
    await write(put('/x/y//a', text(100)), put('/x/y//b', text(200)));
    await write(put('/x/y//a', text(5_000)));
    await write(del('/x/y//b'), put('/x/y//c', {}));
    t.equal(state.usage().bytes, expected());
    const copy = new StoreState();
    await copy.restore(state.snapshot().chunks());
    t.equal(copy.usage().bytes, expected(), 'also by way of a snapshot');
    t.equal(copy.usage().objects, 2);
  },
);

t.test('quota: a full store refuses new objects, and the error names the remedy', async (t) => {
  const { write, state } = await nearlyFull();
  const before = state.digest();
  await t.rejects(write(put('/core/configmaps/n/more', text(5_000))), {
    code: 'store-full',
    message: /store is full: .* MiB; delete objects, or raise the setting storeQuotaMib/,
  });
  const grown = put('/core/configmaps/n/a1', text(20_000));
  await t.rejects(write(grown), { code: 'store-full' }, 'nor does an update that grows much');
  t.equal(state.digest(), before, 'nothing was changed');
});

t.test('quota: a full store stays manageable, and recovers by itself', async (t) => {
  const { write, quota } = await nearlyFull();
  await write(put('/core/configmaps/n/last', text(900)));
  t.equal(quota.problem(), undefined);
  await write(put('/core/configmaps/n/a1', text(12_000)), del('/core/configmaps/n/nothing'));
  t.ok(quota.problem(), 'the last step of an object may use the reserve');
  t.match(await write(put('/core/nodes//n1', text(500))), { kind: 'committed' }, 'a node joins');
  t.match(await write(put('/coordination.k8s.io/leases/kube-node-lease/n1', text(300))), {
    kind: 'committed',
  });
  t.match(await write(put('/core/configmaps/n/a2', text(100))), { kind: 'committed' }, 'shrinks');
  t.equal(quota.problem(), undefined);
  t.match(await write(del('/core/configmaps/n/a3')), { kind: 'committed' });
  t.match(await write(put('/core/configmaps/n/new', text(5_000))), { kind: 'committed' });
});

t.test('quota: far above a lowered quota, writes that shrink the state are accepted', async (t) => {
  const { state } = await nearlyFull();
  const quota = new SpaceQuota(state, { quotaBytes: 10_000 });
  const store = createReplicatedStore({ state, consensus: applyAtOnce(state), gates: [quota] });
  const write = (...operations: Operation[]) => store.transact({ checks: [], operations });
  t.match(await write(del('/core/configmaps/n/a3')), { kind: 'committed' });
  t.match(await write(put('/core/configmaps/n/a4', text(9_000))), { kind: 'committed' });
  await t.rejects(write(put('/core/configmaps/n/new', text(50))), { code: 'store-full' });
  t.match(await write(put('/core/nodes//n1', text(5_000))), { kind: 'committed' }, 'so do nodes');
  t.match(await write(put('/skein/members//p', text(500))), { kind: 'committed' }, 'and members');
});

t.test('quota: the reserve is limited too', async (t) => {
  const { write, state } = await nearlyFull();
  const outcomes: unknown[] = [];
  for (let n = 0; n < 60; n++) {
    const wrote = write(put(`/coordination.k8s.io/leases/x/l${n}`, text(300)));
    outcomes.push(await wrote.catch((error: unknown) => error));
  }
  t.ok(state.usage().bytes <= QUOTA_BYTES * 1.05 + 1_000);
  t.match(outcomes.at(-1), { code: 'store-full' });
  t.match(await write(del('/core/configmaps/n/a0')), { kind: 'committed' });
});

t.test('quota: a burst of writes does not pass the gate together', async (t) => {
  const state = new StoreState();
  const direct = applyAtOnce(state);
  const consensus: typeof direct = {
    ...direct,
    propose: (...args) => Promise.resolve().then(() => direct.propose(...args)),
  };
  const gates = [new SpaceQuota(state, { quotaBytes: QUOTA_BYTES })];
  const store = createReplicatedStore({ state, consensus, gates });
  const write = (n: number) =>
    store.transact({ checks: [], operations: [put(`/core/configmaps/n/a${n}`, text(30_000))] });
  await Promise.allSettled(Array.from({ length: 20 }, (_, n) => write(n)));
  t.equal(state.usage().objects, 3);
});

const MIB = 1024 ** 2;

/** A quota without a setting. `fill` writes past the gate, as a member with a larger quota does. */
function derived(memoryMib: number, quotaBytes?: number) {
  const state = new StoreState();
  const replica = { node: 'board', memoryBytes: memoryMib * MIB };
  const quota = new SpaceQuota(state, { quotaBytes, smallestReplica: () => replica });
  const consensus = applyAtOnce(state);
  const [gated, direct] = [[quota], []].map((gates) =>
    createReplicatedStore({ state, consensus, gates }),
  );
  let next = 0;
  const fill = (plural: string, count: number, bytes: number) => {
    const putOne = () => put(`/core/${plural}/n/a${next++}`, text(bytes));
    return direct?.transact({ checks: [], operations: Array.from({ length: count }, putOne) });
  };
  const fillMib = async (mib: number) => {
    for (let n = 0; n < mib; n++) await fill('configmaps', 1, MIB);
  };
  /** Returns how many KiB of this need the store accepts. */
  const acceptedKib = async (need: Need) => {
    for (let kib = 0; ; kib += 60) {
      const operations = [put(`/core/secrets/n/a${next++}`, text(60 * 1024))];
      const result = await gated?.transact({ checks: [], operations }, { need }).catch(() => {});
      if (result === undefined) return kib;
    }
  };
  return { quota, replica, fill, fillMib, acceptedKib };
}

/** A size at which the quota follows the memory. Up to 496 MiB, the quota is at its minimum. */
const SMALL_MIB = 522;

t.test('quota: without a setting it follows the memory, up to 2 GiB', async (t) => {
  const quotas = [256, 490, 1024, 4096, 16_384].map((mib) => derived(mib).quota.quotaBytes);
  t.strictSame(
    quotas.map((bytes) => Math.round(bytes / MIB)),
    [13, 13, 118, 733, 2048],
  );
});

t.test('quota: small objects and pods count with the memory that they take', async (t) => {
  const [large, small, pods] = [derived(SMALL_MIB), derived(SMALL_MIB), derived(SMALL_MIB)];
  await large.fill('configmaps', 1, 600_000);
  for (let n = 0; n < 6; n++) await small.fill('configmaps', 200, 500);
  for (let n = 0; n < 6; n++) await pods.fill('pods', 200, 500);
  t.ok(small.quota.quotaBytes < large.quota.quotaBytes / 2);
  t.ok(pods.quota.quotaBytes < small.quota.quotaBytes / 2);
});

t.test('quota: the warning comes before the refusal, and both name the replica', async (t) => {
  const { quota, fillMib, acceptedKib } = derived(SMALL_MIB);
  await fillMib(14);
  t.equal(quota.warning(), undefined);
  await fillMib(1);
  t.match(quota.warning(), /nearly full.* 15.0 of 18.0 MiB, .* replica board .* 522 MiB/);
  t.equal(quota.problem(), undefined);
  t.equal(Math.round((await acceptedKib('ordinary')) / 1024), 3);
  await fillMib(1);
  t.match(quota.problem(), /is full: .*; delete objects, give board more memory, or remove board/);
});

t.test('quota: a setting is obeyed, with a warning if it cannot fit', async (t) => {
  const { quota, fillMib, acceptedKib } = derived(256, 40 * MIB);
  t.match(quota.warning(), /storeQuotaMib allows 40 MiB .* 256 MiB of memory of replica board/);
  await fillMib(38);
  t.equal(Math.round((await acceptedKib('ordinary')) / 1024), 2);
  t.equal(derived(SMALL_MIB, 30 * MIB).quota.warning(), undefined);
});

t.test('quota: a store that is found over the quota has its reserves, once', async (t) => {
  const { replica, fillMib, acceptedKib } = derived(SMALL_MIB + 6);
  const accepted = async () => [
    await acceptedKib('ordinary'),
    Math.round((await acceptedKib('upkeep')) / 1024),
    Math.round((await acceptedKib('recovery')) / 1024),
  ];
  await fillMib(40);
  t.strictSame(await accepted(), [0, 1, 4], 'at the start');
  t.strictSame(await accepted(), [0, 0, 0]);
  await fillMib(5);
  t.strictSame(await accepted(), [0, 1, 4], 'after a member with a larger quota has written');
  replica.memoryBytes = (SMALL_MIB + 10) * MIB;
  t.strictSame(await accepted(), [0, 1, 4], 'after the quota has changed');
});
