/** The signing keys that the owner of a witness' machine trusts. */

import { chmod, mkdir, readdir, readFile } from 'node:fs/promises';
import { messageOf } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { ifMissing } from '../../../lib/missing-files.ts';
import { writePrivateFile } from '../../../lib/private-file.ts';
import { TRUSTED_KEYS_DIR } from '../../../witness/service-paths.ts';
import { fingerprintOf, parsePublicKey } from '../packages/package-signature.ts';

export const TRUST_REMEDY = 'run "skein witness trust <signing.pub>" there';

/** Lists the key files, which needs no privileges. `root` is prepended to the paths. */
export async function trustedKeyFiles(root = ''): Promise<string[]> {
  const names = await readdir(root + TRUSTED_KEYS_DIR).catch(ifMissing([]));
  return names
    .filter((name) => name.endsWith('.pub'))
    .map((name) => `${root}${TRUSTED_KEYS_DIR}/${name}`);
}

/** Returns the trusted keys as PEM. Skips, with a warning, each file that holds no valid key. */
export async function readTrustedKeys(root: string, log: Logger): Promise<string[]> {
  const keys: string[] = [];
  for (const path of await trustedKeyFiles(root)) {
    try {
      const pem = await readFile(path, 'utf8');
      parsePublicKey(pem);
      keys.push(pem);
    } catch (error) {
      log.warn({ path, reason: messageOf(error) }, 'a file among the trusted keys is ignored');
    }
  }
  return keys;
}

/** Returns the key's file. Rejects with config-invalid for anything but an Ed25519 public key. */
export async function trustKey(pem: string, root = ''): Promise<string> {
  const directory = root + TRUSTED_KEYS_DIR;
  const path = `${directory}/${fingerprintOf(pem)}.pub`;
  await mkdir(directory, { recursive: true });
  // The unprivileged witness must be able to list the directory, whatever the umask is.
  await chmod(directory, 0o755);
  await writePrivateFile(path, pem);
  return path;
}
