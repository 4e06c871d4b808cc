/** Checks `registries.yaml`, for `skein doctor` and the log of a starting node. */

import { stat } from 'node:fs/promises';
import { messageOf } from '../../lib/errors.ts';
import { type Finding, failure, warning } from './finding.ts';

/** Finds nothing if the file is missing or in order. Never rejects. */
export async function checkRegistries(path: string): Promise<Finding[]> {
  const file = await stat(path).catch(() => undefined);
  if (file === undefined) return [];
  const { readRegistries } = await import(
    '../../../agents/node/pods/images/registries/mirrored-pull.ts'
  );
  const { readTls } = await import(
    '../../../agents/node/pods/images/registries/endpoint-client.ts'
  );
  try {
    const configs = [...(await readRegistries(path)).configs.values()];
    for (const { tls } of configs) if (tls) await readTls(tls);
    if ((file.mode & 0o004) === 0 || !configs.some(({ auth }) => auth)) return [];
    const problem = `every user can read the credentials in ${path}`;
    return [warning(problem, `chmod 600 ${path}`)];
  } catch (error) {
    const remedy = `correct ${path}; it is read again at every pull`;
    return [failure(messageOf(error), remedy)];
  }
}
