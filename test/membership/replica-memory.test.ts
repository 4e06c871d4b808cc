import t from 'tap';
import { deleteMember, putMember } from '../../src/membership/members.ts';
import { canHoldStore, smallestReplicaOf } from '../../src/membership/replica-memory.ts';
import { putWorker } from '../../src/membership/workers.ts';
import { createLocalStore } from '../support/local-store.ts';
import { put } from '../support/store-values.ts';

const MIB = 1024 ** 2;
const place = (node: string) => ({ node, peer: node, api: '', addresses: [] });
const sized = (node: string, mib: number) => ({ node, memoryBytes: mib * MIB });

t.test('replica memory: the smallest replica counts until it is removed', async (t) => {
  const store = createLocalStore();
  const smallest = smallestReplicaOf(store, sized('b', 4096));
  t.strictSame(smallest(), sized('b', 4096), 'before any record');
  await putMember(store, { ...place('b'), memoryMib: 300 });
  t.strictSame(smallest(), sized('b', 4096), 'the own record may be from before a restart');
  await putMember(store, { ...place('c'), memoryMib: 490 });
  await putWorker(store, { ...place('w'), memoryMib: 256, trusted: true });
  t.strictSame(smallest(), sized('c', 490), 'a worker holds no store');
  await deleteMember(store, 'c');
  await putMember(store, { ...place('a'), memoryMib: 4096 });
  t.strictSame(smallest(), sized('a', 4096), 'of equal replicas, every node names the first');
});

t.test("replica memory: for a member of 0.5.0 its Node's capacity is used", async (t) => {
  const store = createLocalStore();
  const smallest = smallestReplicaOf(store, sized('a', 4096));
  await putMember(store, place('old'));
  t.strictSame(smallest(), sized('a', 4096));
  const node = put('/core/nodes//old', { status: { capacity: { memory: '501760Ki' } } });
  await store.transact({ checks: [], operations: [node] });
  t.strictSame(smallest(), sized('old', 490));
});

/** A size at which the quota follows the memory. Up to 496 MiB, the quota is at its minimum. */
const SMALL_MIB = 522;

t.test('replica memory: a machine like the replicas can hold even a full store', async (t) => {
  const store = createLocalStore();
  await putMember(store, { ...place('a'), memoryMib: SMALL_MIB });
  await putMember(store, { ...place('b'), memoryMib: 4096 });
  for (let n = 0; n < 20; n++) {
    const operations = [put(`/core/configmaps/n/a${n}`, { text: 'x'.repeat(MIB) })];
    await store.transact({ checks: [], operations });
  }
  const canHold = (memoryMib: number) => canHoldStore(store, { node: 'spare', memoryMib });
  t.ok(canHold(SMALL_MIB));
  t.ok(canHold(SMALL_MIB - 4), 'another kernel leaves a few MiB less');
  t.notOk(canHold(SMALL_MIB - 30));
  await deleteMember(store, 'a');
  t.notOk(canHold(SMALL_MIB), 'among larger replicas, the machine would stop the writes');
  await putMember(store, { ...place('c'), memoryMib: 450 });
  t.notOk(canHold(256), 'all of the smallest machines have the same quota');
});
