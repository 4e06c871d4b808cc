/** The return of the other of two machines, on data directories without a running node. */

import { existsSync } from 'node:fs';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { describePlan } from '../../src/cli/describe-recovery.ts';
import { type ClusterFile, dataPaths, readClusterFile } from '../../src/data-directory/data-dir.ts';
import { readMachineRecord, writeMachineRecord } from '../../src/data-directory/machine-record.ts';
import { writeReturnFile } from '../../src/data-directory/return-file.ts';
import { Keyring } from '../../src/encryption/keyring.ts';
import { type Clock, systemClock } from '../../src/lib/clock.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { tokenDeletions, tokenSecret } from '../../src/membership/joining/join-tokens.ts';
import { putMember, putRecord } from '../../src/membership/members.ts';
import { type RemovalComponents, removeNode } from '../../src/membership/removal.ts';
import {
  awaitedReturns,
  offerReturn,
  readReturnTokens,
} from '../../src/membership/return-offer.ts';
import { loadIdentity } from '../../src/mesh/identity.ts';
import { maybeResumeReturn } from '../../src/node/returns.ts';
import { readOfflineNode, rebuildState } from '../../src/recovery/offline-node.ts';
import { planRecovery, recoverNode } from '../../src/recovery/recover.ts';
import { checkAwaited } from '../../src/recovery/returning/awaited-member.ts';
import { dismissLostWrites, returnFindings } from '../../src/recovery/returning/findings.ts';
import { keepLostWrites } from '../../src/recovery/returning/keep-lost-writes.ts';
import type { ReturnStep } from '../../src/recovery/returning/switch-cluster.ts';
import { verifyDataDir } from '../../src/recovery/verify.ts';
import { CLUSTER_ID, memberRecord, nodeFiles } from '../support/data-dir.ts';
import { createLocalStore } from '../support/local-store.ts';

const RECOVERED = '22222222-0000-4000-8000-000000000002';
/** The log of `nodeFiles` has the members at index 2 and revision 1, then a config map an entry. */
const FORK = { clusterId: CLUSTER_ID, index: 5, term: 3, revision: 4, committedRevision: 4 };
const KEPT = 'replaced-1970-01-01T00-00-00-000Z';

async function offersAfter(root: string, isFinal = false) {
  await recoverNode(root, { nowMs: isFinal ? 1 : 0, isFinal });
  const { storage, keyring } = await readOfflineNode(root);
  return awaitedReturns(await rebuildState(storage, 'end', keyring));
}

/** A node that has accepted an offer. `start` is what a start does before it opens its log. */
async function accepted(t: Test) {
  const { root, cluster, peer } = await nodeFiles(t, { members: 2, writes: 5 });
  const paths = dataPaths(root);
  t.teardown(() => rm(`${root}-machine`, { recursive: true, force: true }));
  await writeMachineRecord(paths.machine, { clusterId: CLUSTER_ID, node: 'node1', peer, start: 0 });
  const offer = JSON.stringify({ token: 'token', fork: FORK });
  await writeReturnFile(root, { clusterId: RECOVERED, offer, peer, atMs: 0 });
  const applicants = new Set<string>();
  const failures: SkeinError[] = [];
  const clock: Clock = {
    ...systemClock,
    after(_delayMs, action) {
      const immediate = setImmediate(action);
      return { cancel: () => clearImmediate(immediate) };
    },
  };
  const start = async (crashAt?: ReturnStep) => {
    const onStep = (step: ReturnStep) => {
      if (step === crashAt) throw new Error('crash');
    };
    const { signal } = new AbortController();
    const pending = await maybeResumeReturn({ paths, clock, log, signal, onStep });
    await pending?.complete(async (): Promise<ClusterFile> => {
      const { id } = await loadIdentity(pending.identity);
      applicants.add(id);
      const failure = failures.shift();
      if (failure) throw failure;
      return { ...cluster, clusterId: RECOVERED, peer: id, founder: false, settled: false };
    });
  };
  return { root, paths, cluster, start, applicants, failures };
}

t.test('return: only the other of two machines gets an offer, and not a final one', async (t) => {
  const pair = await nodeFiles(t, { members: 2, writes: 5, uncertain: 2 });
  t.match(await offersAfter(pair.root), [
    {
      former: { peer: 'peer2', node: 'node2' },
      fork: { clusterId: CLUSTER_ID, index: 7, term: 3, revision: 6, committedRevision: 4 },
    },
  ]);
  t.strictSame(await offersAfter(pair.root, true), [], 'an earlier offer is withdrawn');
  t.strictSame(await offersAfter((await nodeFiles(t, { members: 2 })).root, true), []);
  t.strictSame(await offersAfter((await nodeFiles(t)).root), []);
});

t.test('return: the plan warns of a voter that may only be cut off', async (t) => {
  const plan = await planRecovery((await nodeFiles(t, { members: 2 })).root);
  const shown = (votes: boolean) =>
    describePlan({ ...plan, others: plan.others.map((other) => ({ ...other, votes })) }, []);
  t.match(shown(true), 'would run twice');
  t.notMatch(shown(false), 'would run twice');
});

for (const step of [undefined, 'join', 'keep', 'commit', 'finish'] as const) {
  t.test(`return: it is completed after a crash at the step ${step ?? 'none'}`, async (t) => {
    const { root, paths, cluster, start, applicants } = await accepted(t);
    if (step) await t.rejects(start(step), /crash/);
    await start();
    const { id } = await loadIdentity(paths.identity);
    t.strictSame([...applicants], [id], 'with one new identity');
    t.not(id, cluster.peer);
    t.match(await readClusterFile(paths.cluster), { clusterId: RECOVERED, peer: id });
    t.equal(await readMachineRecord(paths.machine), undefined);
    t.strictSame((await readdir(root)).sort(), ['cluster.json', 'identity.key', KEPT]);
    t.match(await verifyDataDir(`${root}/${KEPT}`), { intact: true, peer: cluster.peer });
  });
}

t.test('return: its last step can be repeated, also without the former files', async (t) => {
  const { root, start } = await accepted(t);
  const record = await readFile(`${root}/return.json`);
  await start();
  for (const isKept of [true, false]) {
    if (!isKept) await rm(`${root}/${KEPT}`, { recursive: true });
    await writeFile(`${root}/return.json`, record);
    await start();
    t.strictSame((await readdir(root)).sort(), [
      'cluster.json',
      'identity.key',
      ...(isKept ? [KEPT] : []),
    ]);
  }
});

t.test('return: it waits for a survivor that is away, and a refusal changes nothing', async (t) => {
  const { root, start, failures } = await accepted(t);
  failures.push(
    new SkeinError('peer-unreachable', 'away', { retryable: true }),
    new SkeinError('not-admitted', 'revoked'),
  );
  await t.rejects(start(), /could not return .*: revoked.*skein reset --yes --keep-pods/);
  t.match(await verifyDataDir(root), { intact: true, clusterId: CLUSTER_ID });
});

t.test('return: a node that is recovered before it has joined stays recovered', async (t) => {
  const { root, start } = await accepted(t);
  await t.rejects(start('commit'));
  const { clusterId } = await recoverNode(root, { nowMs: 1 });
  await start();
  t.match(await verifyDataDir(root), { intact: true, clusterId });
  t.notOk(existsSync(`${root}/return.json`));
});

async function keep(t: Test, damage: (kept: string) => Promise<void> = async () => {}) {
  const { root, cluster, start } = await accepted(t);
  await start();
  const kept = `${root}/${KEPT}`;
  await damage(kept);
  const store = createLocalStore();
  const events: string[] = [];
  const event = async (...parts: string[]) => void events.push(parts.join(' '));
  const keyring = new Keyring(cluster);
  const { signal } = new AbortController();
  const searching = keepLostWrites(
    { store, keyring, encrypts: () => false, event, clock: systemClock, log, signal },
    'node1',
    kept,
  );
  t.equal(await Promise.race([searching, delay(300, 'waits')]), 'waits', 'until there is a Node');
  // The Node is created after the fork, as in a recovered cluster.
  for (let revision = 1; revision <= FORK.revision + 1; revision++) {
    const key = revision > FORK.revision ? '/core/nodes//node1' : '/core/events/default/e';
    await store.transact({ checks: [], operations: [putRecord(key, { revision })] });
  }
  await searching;
  return { store, events, kept };
}

t.test('return: lost writes are named until they are dismissed', async (t) => {
  const { store, events, kept } = await keep(t);
  const named =
    /2 writes .*configmaps default\/c3 created, configmaps default\/c4 created.*\.jsonl/;
  t.match(returnFindings(store), [{ check: 'lost-writes', note: named }]);
  t.match(events, [/^Warning LostWrites/]);
  t.notOk(existsSync(`${kept}/fork.json`), 'and not searched again');
  t.equal(await dismissLostWrites(store), 1);
  t.strictSame(returnFindings(store), []);
});

t.test('return: a former log that cannot be read is not passed over in silence', async (t) => {
  const { store } = await keep(t, (kept) =>
    writeFile(`${kept}/consensus/wal/000000000001.wal`, 'x'.repeat(9000)),
  );
  t.match(returnFindings(store), [{ note: /could not be searched .*skein verify/ }]);
});

async function awaiting() {
  const store = createLocalStore();
  await store.transact({
    checks: [],
    operations: [offerReturn(memberRecord('old', 'node2'), FORK)],
  });
  const look = (detail?: string) =>
    checkAwaited({
      store,
      log,
      event: async () => {},
      askRefusal: async () => (detail ? { kind: 'superseded', detail } : undefined),
    });
  return { store, look };
}

t.test(
  'return: the offer is a join token, which lasts until its machine has started',
  async (t) => {
    const { store, look } = await awaiting();
    t.ok(tokenSecret(store, systemClock, 'return-node2'));
    t.equal(tokenDeletions(store).length, 1, 'a rotation revokes it');
    await putMember(store, memberRecord('new', 'node2'));
    t.strictSame(awaitedReturns(store), [], 'the old identity is offered nothing any more');
    t.ok(await look(), 'the new one may have to ask again');
    await putMember(store, { ...memberRecord('new', 'node2'), start: 1 });
    t.notOk(await look());
    t.strictSame(readReturnTokens(store), []);
  },
);

t.test('return: skein remove withdraws the offer', async (t) => {
  const { store } = await awaiting();
  const client = { delete: async () => {}, list: async () => ({ items: [] }) };
  const components = { store, client, log, mesh: { self: 'self' } };
  await removeNode(components as unknown as RemovalComponents, 'node2');
  t.equal(tokenSecret(store, systemClock, 'return-node2'), undefined);
});

t.test('return: a second recovery fails a check', async (t) => {
  const { store, look } = await awaiting();
  await look();
  t.strictSame(returnFindings(store), []);
  await look('other');
  t.match(returnFindings(store), [{ why: /^node2 was recovered too, as cluster other/ }]);
});
