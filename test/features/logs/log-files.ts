/** Log files as Docker and containerd write them. */

import { randomBytes } from 'node:crypto';
import { mkdir, rm, utimes, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { LoggedRun } from '../../../agents/node/common/container-logs.ts';
import type { ObjectMeta } from '../../../src/resources/generated/kinds.ts';

/** The time of a line, in milliseconds, and its text. `P`: containerd has cut the line here. */
export type Written = readonly [atMs: number, text: string, tag?: 'P'];

export type RunSpec = Partial<Omit<LoggedRun, 'id' | 'logPath'>> & {
  readonly pod: string;
  /** Default `docker`. */
  readonly runtime?: 'docker' | 'containerd';
  /** The oldest first. */
  readonly files: readonly (readonly Written[])[];
};

/** With the escapes of Go's encoder. */
export function entryOf([atMs, text]: Written): string {
  const entry = { log: `${text}\n`, stream: 'stdout', time: new Date(atMs).toISOString() };
  const escaped = (one: string) => `\\u00${one.charCodeAt(0).toString(16)}`;
  return `${JSON.stringify(entry).replace(/[<>&]/g, escaped)}\n`;
}

/** In a zone two hours east of UTC. */
export function criEntryOf([atMs, text, tag]: Written): string {
  const time = new Date(atMs + 7_200_000).toISOString().replace('Z', '+02:00');
  return `${time} stdout ${tag ?? 'F'} ${text}\n`;
}

/** Writes the files of a container below Docker's data root, or /var/log. It has ended with its last line. */
export async function writeRun(
  root: string,
  { files, runtime = 'docker', ...spec }: RunSpec,
): Promise<LoggedRun> {
  const id = randomBytes(32).toString('hex');
  const isDocker = runtime === 'docker';
  const logPath = isDocker
    ? `${root}/containers/${id}/${id}-json.log`
    : `${root}/pods/${id}/app/0.log`;
  await mkdir(dirname(logPath), { recursive: true });
  for (const [age, lines] of files.toReversed().entries()) {
    const path = age === 0 ? logPath : `${logPath}.${age}`;
    await writeFile(path, lines.map(isDocker ? entryOf : criEntryOf).join(''), { mode: 0o640 });
    const last = new Date(lines.at(-1)?.[0] ?? Date.now());
    await utimes(path, last, last);
  }
  return {
    id,
    logPath,
    namespace: 'shop',
    podUid: `uid-${spec.pod}`,
    container: 'app',
    restartCount: 0,
    metadata: undefined,
    createdAtMs: files[0]?.[0]?.[0] ?? Date.now(),
    ended: { atMs: files.at(-1)?.at(-1)?.[0] ?? Date.now(), exitCode: 1 },
    ...spec,
  };
}

/** What the container's removal does to them. */
export const removeRun = ({ logPath }: LoggedRun): Promise<void> =>
  rm(dirname(logPath), { recursive: true });

/** The metadata of a pod that a controller has made. */
export function podOf(owner: string, labels: Record<string, string> = {}): ObjectMeta {
  const [kind = '', name = ''] = owner.split('/');
  const ownerReferences = [{ apiVersion: 'v1', kind, name, uid: 'u', controller: true }];
  return { name: '', creationTimestamp: '2100-01-01T00:00:00Z', labels, ownerReferences };
}
