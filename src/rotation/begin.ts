/** The transaction that begins a generation of keys. */

import { createEnvelope, type Recipient } from '../encryption/envelope.ts';
import { type ClusterKeys, clusterKeyOf, stageOf } from '../encryption/key-set.ts';
import type { Keyring } from '../encryption/keyring.ts';
import { DEFAULT_KINDS, encodeRecord, newRecord } from '../encryption/record.ts';
import { NEWEST_JOIN_KEY, tokenDeletions } from '../membership/joining/join-tokens.ts';
import { memberKey, readMembers } from '../membership/members.ts';
import { ENCRYPTION_RECORD_KEY, type Encryption } from '../store/encryption.ts';
import { checkUnchanged } from '../store/keys.ts';
import type { Check, StoreReader, Transaction } from '../store/types.ts';
import { enter } from './decide.ts';
import { putRotation, ROTATION_KEY } from './record.ts';
import { commonClusterKey } from './witness-keys.ts';

export type BeginComponents = {
  readonly store: StoreReader;
  readonly keyring: Keyring;
  readonly encryption: Pick<Encryption, 'inForce'>;
  /** Returns the public X25519 key of a member. */
  readonly publicKeyOf: (peer: string) => Promise<Uint8Array>;
};

/**
 * Returns the transaction that gives the members the keys of `makeKeys`. The store is read in the
 * turn of the call; the transaction conflicts if the members or the keys change after that.
 */
export async function beginning(
  { store, keyring, encryption, publicKeyOf }: BeginComponents,
  makeKeys: () => Promise<ClusterKeys>,
  { graceMs, nowMs }: { readonly graceMs: number; readonly nowMs: number },
): Promise<Transaction> {
  const members = readMembers(store);
  const checks: Check[] = [
    ...[ENCRYPTION_RECORD_KEY, ROTATION_KEY, NEWEST_JOIN_KEY].map((key) =>
      checkUnchanged(key, store.get(key)),
    ),
    ...members.map(({ peer }) => ({ key: memberKey(peer), is: 'present' }) as const),
  ];
  const present = encryption.inForce?.record;
  const commonKey = commonClusterKey(store, keyring).id;
  const keys = await makeKeys();
  const { generation, phase } = stageOf(keys);
  const recipients: Recipient[] = await Promise.all(
    members.map(async ({ peer }) => ({ peer, publicKey: await publicKeyOf(peer) })),
  );
  const envelope = createEnvelope(generation, Buffer.from(JSON.stringify(keys)), recipients);
  const clusterKey = present?.key ? clusterKeyOf(keys) : undefined;
  const record = newRecord(clusterKey, present?.kinds ?? DEFAULT_KINDS, nowMs);
  const value = encodeRecord({ ...record, envelope });
  const nodes = members.map(({ node }) => node);
  return {
    checks,
    operations: [
      { op: 'put', key: ENCRYPTION_RECORD_KEY, value, revisionOffset: -1 },
      putRotation(enter({ generation, graceMs, commonKey }, phase, { nodes, nowMs })),
      ...tokenDeletions(store),
    ],
  };
}
