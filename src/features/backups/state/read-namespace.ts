/** Reads one namespace out of a backup, for a Restore in a running cluster. */

import { levelFault, OUR_LEVELS } from '../../../consensus/versions.ts';
import { Keyring } from '../../../encryption/keyring.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runYielding, type Steps } from '../../../lib/event-loop/time-budget.ts';
import { VERSION } from '../../../lib/version.ts';
import { decryptKeys } from '../../../recovery/backup-keys.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { objectKey, parseKey } from '../../../store/keys.ts';
import { StoreState } from '../../../store/state.ts';
import { openRunState } from './run-state.ts';

/** `resource` is `<plural>.<group>`, or `<plural>` in the core group. */
type Found = { readonly resource: string; readonly object: KubeObject };

/**
 * Resolves with the Namespace and all objects in it. Secrets are decrypted with the backup's own
 * keys. Rejects with data-damaged unless the whole backup is intact.
 */
export async function readNamespace(
  chunks: AsyncIterable<Uint8Array>,
  {
    passphrases,
    namespace,
  }: { readonly passphrases: readonly string[]; readonly namespace: string },
): Promise<Found[]> {
  const { header, keys, data, passphrase } = await openRunState(chunks, passphrases);
  const fault = levelFault(header.level, OUR_LEVELS, VERSION);
  if (fault) throw fault;
  const state = new StoreState({ clusterKey: new Keyring(await decryptKeys(keys, passphrase)) });
  await state.restore(data);
  return runYielding(objectsIn(state, namespace), systemClock);
}

function* objectsIn(state: StoreState, name: string): Steps<Found[]> {
  const ownKey = objectKey({ group: '', plural: 'namespaces', name });
  const found: Found[] = [];
  for (const stored of state.view('/').values()) {
    yield;
    const { group, plural = '', namespace } = parseKey(stored.key) ?? {};
    if (namespace !== name && stored.key !== ownKey) continue;
    const resource = group ? `${plural}.${group}` : plural;
    found.push({ resource, object: stored.object as KubeObject });
  }
  return found;
}
