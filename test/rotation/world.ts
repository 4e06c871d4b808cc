/** Members with real consensus, stores, files and keyrings, which rotate their keys. */

import type { Test } from 'tap';
import { createFileStorage, walDirectory } from '../../src/consensus/file-storage.ts';
import { StoredEntries } from '../../src/consensus/wal/stored-entries.ts';
import { type ClusterKeys, clusterKeyOf, stageOf } from '../../src/encryption/key-set.ts';
import { Keyring } from '../../src/encryption/keyring.ts';
import { DEFAULT_KINDS, encodeRecord, newRecord } from '../../src/encryption/record.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { putMember } from '../../src/membership/members.ts';
import { WITNESSES_PREFIX } from '../../src/membership/witness-records.ts';
import { KeyRotation } from '../../src/rotation/key-rotation.ts';
import { followPhase, readRotation } from '../../src/rotation/record.ts';
import { SecretsAtRest } from '../../src/rotation/secrets-at-rest.ts';
import { followWitnessKeys } from '../../src/rotation/witness-keys.ts';
import { StoreState } from '../../src/store/state.ts';
import type { Store } from '../../src/store/types.ts';
import { TestCluster } from '../support/consensus-cluster.ts';
import { scratch } from '../support/data-dir.ts';
import { withInbox } from '../support/inbox.ts';
import { pacedClock } from '../support/paced-clock.ts';
import { put } from '../support/store-values.ts';
import { until } from '../support/until.ts';
import { firstKeys, identityOf } from './support.ts';

export const NAMES = ['a', 'b', 'c'];
export const SECRET = '/core/secrets/default/words';
export const IDENTITIES = new Map([...NAMES, 'joiner'].map((name) => [name, identityOf(name)]));
export const memberOf = (name: string) => ({ peer: name, node: name, addresses: [], api: '' });

type Node = { readonly secrets: SecretsAtRest; readonly rotation: KeyRotation };
type WorldOptions = {
  readonly keys?: ClusterKeys;
  readonly level?: number;
  /** The witness `w` takes the place of `c`. */
  readonly witness?: boolean;
};

/** No member ever saves its keys: each start is one after a crash before `cluster.json` was written. */
export async function worldOf(t: Test, { keys, level = 4, witness }: WorldOptions = {}) {
  const names = witness ? ['a', 'b'] : NAMES;
  const witnessKeys = new Map<string, readonly Uint8Array[]>();
  const fatal: unknown[] = [];
  const first = keys ?? (await firstKeys());
  const keyrings = new Map<string, Keyring>();
  const nodes = new Map<string, Node>();
  const hooks = { beforeWrite: (_name: string) => {}, duringPlan: async () => {} };
  const stop = (node: Node) => Promise.all([node.rotation.stop(), node.secrets.stop()]);
  const directory = await scratch(t);
  const record = encodeRecord(newRecord(clusterKeyOf(first), DEFAULT_KINDS, 0));
  let stored: StoredEntries | undefined;
  const cluster = await TestCluster.of(names, {
    witnessKeys: (name) => witnessKeys.get(name) ?? [],
    stored: () => stored,
    consensus: { levels: { understood: { min: 1, max: level }, product: 'x', raiseAfterMs: 50 } },
    storage: (nodeId) =>
      createFileStorage({
        clusterId: 'test',
        segmentBytes: 64 * 1024,
        nodeId,
        directory: `${directory}/${nodeId}`,
        ...(nodeId === 'w' && stored && { stored }),
      }),
    state: (name, logger) => {
      const keyring = new Keyring(first, IDENTITIES.get(name));
      keyrings.set(name, keyring);
      const state = new StoreState({ logger, clusterKey: keyring });
      if (name === 'a') state.initialize(record);
      return state;
    },
  });
  t.teardown(async () => {
    await Promise.all([...nodes.values()].map(stop));
    await cluster.stop();
  });
  const keyringOf = (name: string) => keyrings.get(name) as Keyring;
  const attend = (name: string): void => {
    const member = cluster.member(name);
    const keyring = keyringOf(name);
    followPhase(member.state, keyring);
    followWitnessKeys(member.state, keyring, (now) => witnessKeys.set(name, now));
    const parts = { clock: pacedClock, random: seededRandom(1), log: silentLogger };
    const common = {
      ...member,
      ...withInbox(member.mesh),
      ...parts,
      keyring,
      encryption: member.state.encryption,
    };
    const secrets = new SecretsAtRest(common, { takeOver: false });
    const transact: Store['transact'] = (...args) => {
      hooks.beforeWrite(name);
      return member.store.transact(...args);
    };
    const rotation = new KeyRotation({
      ...common,
      store: { ...member.store, transact },
      publicKeyOf: async (peer) => {
        await hooks.duringPlan();
        return IDENTITIES.get(peer)?.publicKey as Uint8Array;
      },
      issuedAt: () => stageOf(keyring.keys),
      isPurged: () => secrets.isPurged(),
    });
    nodes.set(name, { secrets, rotation });
  };
  const { store } = await cluster.leader();
  for (const name of names) await putMember(store, memberOf(name));
  await store.transact({ checks: [], operations: [put(SECRET, { word: 'before' })] });
  await until(() => names.every((name) => cluster.member(name).consensus.levels().level === level));
  for (const name of names) attend(name);
  const running = () => [...cluster.members.values()];
  const startWitness = (): Promise<void> => {
    stored = new StoredEntries(walDirectory(`${directory}/w`), pacedClock);
    return cluster.startWitness('w', { onFatal: (error) => fatal.push(error) });
  };
  if (witness) {
    await startWitness();
    const operations = [put(`${WITNESSES_PREFIX}w`, { node: 'w', peer: 'w', addresses: [] })];
    await store.transact({ checks: [], operations });
    await cluster.member('a').consensus.addMember('w', 'witness');
    await until(() =>
      [...running().map(({ consensus }) => consensus), cluster.witness()].every((member) => {
        const { voters, votersOutgoing } = member.status().confState;
        return voters.length === 3 && votersOutgoing.length === 0;
      }),
    );
    t.teardown(() => {
      if (fatal.length > 0) throw fatal[0];
    });
  }
  return {
    first,
    cluster,
    directory,
    hooks,
    keyringOf,
    startWitness,
    async killWitness() {
      // A second call of stop() would not wait for the files to be closed.
      const stopped = cluster.witness().stop();
      cluster.kill('w');
      await stopped;
    },
    node: (name: string) => nodes.get(name) as Node,
    async kill(name: string) {
      const stopped = cluster.member(name).consensus.stop();
      cluster.kill(name);
      await Promise.all([stop(nodes.get(name) as Node), stopped]);
      nodes.delete(name);
    },
    async restart(name: string) {
      await cluster.start(name);
      attend(name);
    },
    /** Waits until every running member has this record. */
    reach: (generation: number, phase: string, pending: readonly string[] = []) =>
      until(
        () =>
          running().every(({ store: replica }) => {
            const found = readRotation(replica);
            const summary = [found?.generation, found?.phase, found?.pending];
            return String(summary) === String([generation, phase, pending]);
          }),
        `generation ${generation} in ${phase}, pending: ${pending}`,
      ),
  };
}
export type World = Awaited<ReturnType<typeof worldOf>>;
