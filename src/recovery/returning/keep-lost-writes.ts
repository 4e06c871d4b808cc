/**
 * After a former member has rejoined, compares its former log with the cluster's state. The writes
 * that only the former log has are saved to a file and reported.
 */

import { readFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { FORK_FILE } from '../../data-directory/former-files.ts';
import type { Keyring } from '../../encryption/keyring.ts';
import { abortableWait } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import type { Logger } from '../../lib/logger.ts';
import { removePrivateFile } from '../../lib/private-file.ts';
import { putRecord } from '../../membership/members.ts';
import type { Fork } from '../../membership/return-offer.ts';
import { objectKey } from '../../store/keys.ts';
import type { Store } from '../../store/types.ts';
import { readOfflineNode, rebuildState } from '../offline-node.ts';
import { describeLostWrites, type LostWritesRecord, lostWritesKey } from './findings.ts';
import { commonRevision, findLostWrites, sharedRevision } from './lost-writes.ts';
import { nameOf, writeLostWrites } from './lost-writes-file.ts';

export type KeepComponents = {
  readonly store: Store;
  readonly keyring: Keyring;
  /** True for the keys that the cluster encrypts at rest. */
  readonly encrypts: (key: string) => boolean;
  /** Records an Event of this Node; never rejects. */
  readonly event: (type: 'Normal' | 'Warning', reason: string, message: string) => Promise<void>;
  readonly clock: Clock;
  readonly log: Logger;
  /** Fires when the node stops. */
  readonly signal: AbortSignal;
};

const NAMES_SHOWN_MAX = 5;

/**
 * Saves and reports the lost writes in the former files of `node`, which are in the directory
 * `kept`. Rejects without a quorum, or when the file cannot be written; the call can then be
 * repeated.
 */
export async function keepLostWrites(
  components: KeepComponents,
  node: string,
  kept: string,
): Promise<void> {
  const { store, event, log } = components;
  await store.readBarrier();
  await registration(components, node);
  const stamp = basename(kept).replace('replaced-', '');
  const path = `${dirname(kept)}/lost-writes-${stamp}.jsonl`;
  const { routine, ...found } = await compare(components, kept, path).catch((error: unknown) => {
    if (!hasCode(error, 'data-damaged', 'key-missing', 'version-unsupported')) throw error;
    return { path: kept, count: 0, names: [], routine: 0, error: messageOf(error) };
  });
  const record: LostWritesRecord = { node, ...found };
  if (record.count > 0 || record.error !== undefined) {
    const text = describeLostWrites(record);
    log.warn({ kept, routine }, text);
    const operations = [putRecord(lostWritesKey(`${node}.${stamp}`), record)];
    await store.transact({ checks: [], operations });
    await event('Warning', 'LostWrites', text);
  } else {
    const but = routine > 0 ? ` but ${routine} routine ones, kept in ${path}` : '';
    const text = `${node} has returned, with no writes that the cluster lacks${but}`;
    log.info({ kept }, text);
    await event('Normal', 'Returned', text);
  }
  await removePrivateFile(`${kept}/${FORK_FILE}`);
}

/**
 * Resolves once the store has the Node. The join of a refused replica deletes its former Node, and
 * a comparison before the new registration would report that Node as lost.
 */
async function registration({ store, signal }: KeepComponents, name: string): Promise<void> {
  const key = objectKey({ group: '', plural: 'nodes', name });
  const { promise, resolve } = Promise.withResolvers<void>();
  const check = () => store.get(key) && resolve();
  const started = store.watch(key, undefined, check);
  check();
  await abortableWait(promise, signal).finally(() => {
    if (started.kind === 'watching') started.watch.close();
  });
}

async function compare(
  { store, keyring, encrypts, clock }: KeepComponents,
  kept: string,
  path: string,
): Promise<Omit<LostWritesRecord, 'node'> & { readonly routine: number }> {
  const fork = JSON.parse(await readFile(`${kept}/${FORK_FILE}`, 'utf8')) as Fork | null;
  const { storage, keyring: formerKeys } = await readOfflineNode(kept);
  if (storage.state === undefined) {
    const damage = storage.findings.find(({ kind }) => kind === 'damaged');
    throw new SkeinError('data-damaged', damage?.what ?? 'it cannot be read');
  }
  const { snapshot, entries } = storage.state;
  const former = await rebuildState(storage, 'end', formerKeys);
  const states = { former, current: store };
  const common = fork
    ? commonRevision(fork, [...(snapshot ? [snapshot] : []), ...entries])
    : await runYielding(sharedRevision(states), clock);
  const steps = findLostWrites(states, { common, fork: fork ?? { revision: common } });
  const writes = await runYielding(steps, clock);
  const wasEncrypted = (key: string) => former.encryption.inForce?.encrypts(key) ?? false;
  if (writes.length > 0) {
    const either = (key: string) => encrypts(key) || wasEncrypted(key);
    await writeLostWrites(path, writes, { keyring, encrypts: either });
  }
  const named = writes.filter(({ routine }) => !routine);
  const names = named.slice(0, NAMES_SHOWN_MAX).map(({ key, change }) => {
    const { resource, namespace, name } = nameOf(key);
    return `${resource} ${namespace === undefined ? '' : `${namespace}/`}${name} ${change}`;
  });
  return { path, count: named.length, names, routine: writes.length - named.length };
}
