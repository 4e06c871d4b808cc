/**
 * The members of the cluster, its replicas: one record per member in the replicated state, under
 * `/skein/members/`. Every node follows them: they determine which peers the mesh admits, and their
 * addresses. A copy on disk is used at the next start, before the replicated state is available.
 */

import type { Node } from '../../agents/common/kinds.ts';
import { mayLead } from '../../agents/common/node-health.ts';
import type { MemberRecord, WitnessRecord } from '../data-directory/data-dir.ts';
import { SkeinError } from '../lib/errors.ts';
import type { Mesh } from '../mesh/types.ts';
import { checkUnchanged, internalKey, listNewest, objectKey } from '../store/keys.ts';
import type { Store, StoredObject, StoreReader, Transaction } from '../store/types.ts';
import { readWitnesses, WITNESSES_PREFIX, witnessAddresses } from './witness-records.ts';
import { readWorkers, workerKey, workerOfNode } from './worker-records.ts';

const AREA = 'members';
const NAMES_AREA = 'member-names';
export const MEMBERS_PREFIX = '/skein/members/';
/** Maps node names to peers. */
export const MEMBER_NAMES_PREFIX = '/skein/member-names/';
const LIST_PREFIXES = [MEMBERS_PREFIX, WITNESSES_PREFIX];
/** Consecutive conflicts before a write is given up: each means that another write succeeded. */
export const CONFLICTS_MAX = 100;

export const memberKey = (peer: string): string => internalKey(AREA, peer);
export const memberNameKey = (node: string): string => internalKey(NAMES_AREA, node);

const toRecord = (object: StoredObject): MemberRecord => object.object as MemberRecord;

/** Returns all members, sorted by peer id. */
export function readMembers(store: StoreReader): readonly MemberRecord[] {
  return listNewest(store, MEMBERS_PREFIX).map(toRecord);
}

/** All members and witnesses, with the revision of the newest change among them. */
export type MemberList = {
  readonly members: readonly MemberRecord[];
  /** Omitted if the cluster has no witnesses. */
  readonly witnesses?: readonly WitnessRecord[];
  readonly membersRevision: number;
};

/** Returns all members and witnesses with the revision of the newest change. */
export function readMemberList(store: StoreReader): MemberList {
  const witnesses = readWitnesses(store);
  return {
    members: readMembers(store),
    ...(witnesses.length > 0 && { witnesses }),
    membersRevision: Math.max(...LIST_PREFIXES.map((prefix) => store.changedAt(prefix))),
  };
}

/** The label of a Node with its failure domain. */
export const ZONE_LABEL = 'topology.kubernetes.io/zone';

/** What a member's Node says about the member's place among the voters. */
export type MemberPlace = { readonly zone: string | undefined; readonly mayLead: boolean };

/** Returns all members by peer id, with the zone label and the verdict of their Nodes. */
export function memberPlaces(store: StoreReader): ReadonlyMap<string, MemberPlace> {
  return new Map(
    readMembers(store).map(({ peer, node: name }) => {
      const found = store.get(objectKey({ group: '', plural: 'nodes', name }));
      const node = (found?.object ?? {}) as Partial<Node>;
      return [peer, { zone: node.metadata?.labels?.[ZONE_LABEL], mayLead: mayLead(node) }];
    }),
  );
}

/** Returns the member with this peer id. */
export function memberOfPeer(store: StoreReader, peer: string): MemberRecord | undefined {
  const found = store.get(memberKey(peer));
  return found && toRecord(found);
}

/** Returns the record of the replica or worker that runs node `name`. */
export function memberOfNode(store: StoreReader, name: string): MemberRecord | undefined {
  return workerOfNode(store, name) ?? readMembers(store).find(({ node }) => node === name);
}

/** Returns the peer that runs node `name`. Throws peer-unreachable if there is none. */
export function peerOfNode(store: StoreReader, name: string): MemberRecord['peer'] {
  const member = memberOfNode(store, name);
  if (member !== undefined) return member.peer;
  throw new SkeinError('peer-unreachable', `${name} is no node of this cluster`);
}

/** Returns the records of all replicas and workers. */
export function readAllNodes(store: StoreReader): readonly MemberRecord[] {
  return [...readMembers(store), ...readWorkers(store)];
}

/**
 * Calls `listener` with all members now and after every change. Returns the function that stops it.
 */
export function followMembers(
  store: StoreReader,
  listener: (list: MemberList) => void,
): () => void {
  const tell = () => listener(readMemberList(store));
  const watches = LIST_PREFIXES.map((prefix) => store.watch(prefix, undefined, tell));
  tell();
  return () => {
    for (const started of watches) if (started.kind === 'watching') started.watch.close();
  };
}

/** True if both records are equal. */
function sameRecord(a: MemberRecord, b: MemberRecord): boolean {
  const place =
    a.node === b.node && a.api === b.api && `${a.nodeAddresses}` === `${b.nodeAddresses}`;
  const life = a.start === b.start && a.incarnation === b.incarnation;
  return place && life && a.addresses.join(' ') === b.addresses.join(' ');
}

export type PutMemberOptions = {
  /**
   * Only update an existing record. A node that was removed must not add itself again with a
   * pending request. Default false.
   */
  readonly mustExist?: boolean;
  /** Further checks and operations of the same transaction. Default none. */
  readonly along?: Transaction;
};

export type PutMemberOutcome =
  | { readonly kind: 'written' | 'unchanged' }
  /** The node name belongs to another peer. */
  | { readonly kind: 'name-taken'; readonly by: MemberRecord }
  /** `mustExist` was set, and there is no record. */
  | { readonly kind: 'absent' }
  /** A check of `along` failed. */
  | { readonly kind: 'refused' };

/**
 * Writes a member's record unless it is unchanged. A node name belongs to one peer: the check is
 * part of the transaction, through a second key for the name.
 */
export async function putMember(
  store: Store,
  record: MemberRecord,
  { mustExist = false, along = { checks: [], operations: [] } }: PutMemberOptions = {},
): Promise<PutMemberOutcome> {
  for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
    const key = memberKey(record.peer);
    const existing = store.get(key);
    if (mustExist && !existing) return { kind: 'absent' };
    const holder = store.get(memberNameKey(record.node));
    const holderPeer = (holder?.object as { peer: string } | undefined)?.peer;
    if (holderPeer !== undefined && holderPeer !== record.peer) {
      const by = store.get(memberKey(holderPeer));
      if (by) return { kind: 'name-taken', by: toRecord(by) };
    }
    const worker = workerOfNode(store, record.node);
    if (worker && worker.peer !== record.peer) return { kind: 'name-taken', by: worker };
    if (existing && holderPeer === record.peer && sameRecord(toRecord(existing), record)) {
      return { kind: 'unchanged' };
    }
    const former = existing && toRecord(existing).node;
    const renamed = former !== undefined && former !== record.node;
    const result = await store.transact({
      checks: [
        ...along.checks,
        checkUnchanged(key, existing),
        checkUnchanged(memberNameKey(record.node), holder),
        checkUnchanged(workerKey(record.node), store.get(workerKey(record.node))),
      ],
      operations: [
        putRecord(key, record),
        putRecord(memberNameKey(record.node), { peer: record.peer }),
        ...(renamed ? [{ op: 'delete', key: memberNameKey(former) } as const] : []),
        ...along.operations,
      ],
    });
    if (result.kind === 'committed') return { kind: 'written' };
    if (result.kind === 'conflict' && along.checks.some((check) => check.key === result.key)) {
      return { kind: 'refused' };
    }
  }
  throw tooManyConflicts(record.node, 'written');
}

/**
 * Deletes a member and its node name: all nodes close their connections to it as soon as the change
 * is applied. A record that changed meanwhile (the node announced an address) is deleted as well; a
 * missing one is no error.
 */
export async function deleteMember(store: Store, peer: string): Promise<void> {
  for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
    const key = memberKey(peer);
    const existing = store.get(key);
    if (!existing) return;
    const name = memberNameKey(toRecord(existing).node);
    const holder = store.get(name);
    // Another peer may have taken the name already. Its entry must stay.
    const ours = (holder?.object as { peer: string } | undefined)?.peer === peer;
    const result = await store.transact({
      checks: [checkUnchanged(key, existing), checkUnchanged(name, holder)],
      operations: [{ op: 'delete', key }, ...(ours ? [{ op: 'delete', key: name } as const] : [])],
    });
    if (result.kind === 'committed') return;
  }
  throw tooManyConflicts(peer, 'deleted');
}

/** Returns the error for a write that is given up after CONFLICTS_MAX. */
export function tooManyConflicts(name: string, what: 'written' | 'deleted'): SkeinError {
  const text = `the record of ${name} changes too fast to be ${what}`;
  return new SkeinError('overloaded', text, { retryable: true });
}

/** Returns the operation that writes an internal record. */
export const putRecord = (key: string, value: object) =>
  ({ op: 'put', key, value: Buffer.from(JSON.stringify(value)), revisionOffset: -1 }) as const;

/**
 * Returns the peer ids with address hints for the mesh, without this node. `further` hints are
 * added to every member.
 */
export function admissionOf(
  members: readonly Pick<MemberRecord, 'peer' | 'addresses'>[],
  self: string,
  further: readonly string[] = [],
): ReadonlyMap<string, readonly string[]> {
  const others = members.filter(({ peer }) => peer !== self);
  return new Map(others.map(({ peer, addresses }) => [peer, [...addresses, ...further]]));
}

/** Makes the mesh admit exactly these members and witnesses; see `admissionOf`. */
export function admitMembers(
  mesh: Pick<Mesh, 'self' | 'admit'>,
  { members, witnesses = [] }: Omit<MemberList, 'membersRevision'>,
  further: readonly string[],
): void {
  const located = witnesses.map((one) => ({ peer: one.peer, addresses: witnessAddresses(one) }));
  const admitted = admissionOf([...members, ...located], mesh.self, further);
  mesh.admit(admitted, new Set(witnesses.map(({ peer }) => peer)));
}
