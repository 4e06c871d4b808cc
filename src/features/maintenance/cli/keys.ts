/** `skein upgrade keys` and `skein witness trust`. */

import { readFile } from 'node:fs/promises';
import type { NodeAccess } from '../../../cli/node-access.ts';
import { formatTable, say } from '../../../cli/output.ts';
import { PACKAGED_PROGRAM, PROGRAM } from '../../../cli/service-unit.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type { UpgradeKey } from '../kinds/upgrade.ts';
import { fingerprintOf, parsePublicKey } from '../packages/package-signature.ts';
import { trustKey } from '../witness/trusted-keys.ts';
import { keysAt } from './objects.ts';

const fingerprint = ({ spec }: UpgradeKey): string => fingerprintOf(spec.publicKey);

/** Does nothing if the key is trusted already. */
export async function addKey(path: string, node: NodeAccess): Promise<void> {
  const pem = await readKeyFile(path);
  const publicKey = String(parsePublicKey(pem).export({ type: 'spki', format: 'pem' }));
  const name = fingerprintOf(publicKey);
  const keys = keysAt(node);
  if (!(await keys.list()).map(fingerprint).includes(name))
    await keys.create({ name }, { publicKey });
  say(`the cluster trusts the key ${name}`);
}

export async function listKeys(node: NodeAccess, output: string): Promise<void> {
  const keys = (await keysAt(node).list()).map((key) => ({
    name: key.metadata.name,
    fingerprint: fingerprint(key),
    publicKey: key.spec.publicKey,
  }));
  if (output === 'json') return say(JSON.stringify({ keys }, null, 2));
  const rows = keys.map((key) => [key.name, key.fingerprint]);
  say(formatTable(['NAME', 'FINGERPRINT'], rows));
}

/** Removes every UpgradeKey that holds the key, which is given by name or fingerprint. */
export async function removeKey(given: string, node: NodeAccess): Promise<void> {
  const keys = keysAt(node);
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

/** Lets the clusters of this machine's witness install the packages that the key has signed. */
export async function trustOnWitness(path: string): Promise<void> {
  if (PROGRAM !== PACKAGED_PROGRAM || process.getuid?.() !== 0) {
    const text =
      'this needs sudo and the Debian package or rpm; upgrade any other witness the way it was installed';
    throw new SkeinError('prerequisite-missing', text);
  }
  const file = await trustKey(await readKeyFile(path));
  say(
    `Each cluster of this witness may now install later packages that this key has signed.\nTo end that, delete ${file}`,
  );
}

function readKeyFile(path: string): Promise<string> {
  return readFile(path, 'utf8').catch((cause: unknown) => {
    throw new SkeinError('config-invalid', `${path} cannot be read`, { cause });
  });
}
