/** `skein upgrade keys`. */

import { readFile } from 'node:fs/promises';
import { formatTable, say } from '../../../cli/output.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { fingerprintOf, parsePublicKey } from '../../../lib/package-signature.ts';
import type { UpgradeKey } from '../kinds/upgrades/upgrade.ts';
import { keysAt } from './objects.ts';

const fingerprint = ({ spec }: UpgradeKey): string => fingerprintOf(spec.publicKey);

/** Does nothing if the key is trusted already. */
export async function addKey(path: string, dataDir: string): Promise<void> {
  const pem = await readFile(path, 'utf8').catch((cause: unknown) => {
    throw new SkeinError('config-invalid', `${path} cannot be read`, { cause });
  });
  const publicKey = String(parsePublicKey(pem).export({ type: 'spki', format: 'pem' }));
  const name = fingerprintOf(publicKey);
  const keys = keysAt(dataDir);
  if (!(await keys.list()).map(fingerprint).includes(name))
    await keys.create({ name }, { publicKey });
  say(`the cluster trusts the key ${name}`);
}

export async function listKeys(dataDir: string): Promise<void> {
  const keys = await keysAt(dataDir).list();
  const rows = keys.map((key) => [key.metadata.name, fingerprint(key)]);
  say(formatTable(['NAME', 'FINGERPRINT'], rows));
}

/** Removes the key under all its names. */
export async function removeKey(given: string, dataDir: string): Promise<void> {
  const keys = keysAt(dataDir);
  const all = await keys.list();
  const found = all.find((key) => key.metadata.name === given || fingerprint(key) === given);
  if (found === undefined) {
    throw new SkeinError(
      'config-invalid',
      `there is no key ${given}; see "skein upgrade keys list"`,
    );
  }
  for (const key of all) {
    if (fingerprint(key) === fingerprint(found)) await keys.delete(key.metadata.name);
  }
  say(`the cluster no longer trusts the key ${fingerprint(found)}`);
}
