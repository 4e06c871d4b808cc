/** Keeps the logs, data, history and journal of a run that has failed. */

import { cp, mkdir, rmdir, writeFile } from 'node:fs/promises';
import { messageOf } from '../../lib/errors.ts';
import { removeTree } from '../../lib/linux/remove-tree.ts';
import { exists } from '../../lib/missing-files.ts';
import type { LabCluster } from '../cluster.ts';
import type { History } from './history.ts';
import { passed, type Verdict } from './verdict.ts';

export type Evidence = {
  readonly cluster: Pick<LabCluster, 'machines' | 'witness' | 'directory'>;
  readonly history: History;
  readonly journal: readonly string[];
  /** The verdict before the lab's removal, and so without leftovers. */
  readonly verdict: Verdict;
};

export type KeepOptions = {
  /** The directory in which a failed run gets its own, readable by its owner only. */
  readonly below: string;
  /** Removes the lab; resolves with everything that is left of it. */
  readonly takeDown: () => Promise<readonly string[]>;
  /** Is told of files that cannot be copied. */
  readonly report: (line: string) => void;
};

/** The files of each host that are kept after a failed run. The rest is the runtime's data. */
const PATHS = ['skein.log', 'root/var/lib/skein'];
/** A node has one of these logs, and the witness has none. */
const RUNTIME_LOGS = ['dockerd.log', 'containerd.log'];

/**
 * Removes the lab, and returns the final verdict and the directory with the evidence of a failed
 * run. The removal deletes the hosts' files, and only afterwards do leftovers show. So the files of
 * every run are copied first, and the copy is deleted if the run has passed.
 */
export async function concludeRun(
  evidence: Evidence,
  { below, takeDown, report }: KeepOptions,
): Promise<{ readonly verdict: Verdict; readonly kept: string | undefined }> {
  const { cluster, history, journal } = evidence;
  const stamp = new Date().toISOString().replaceAll(':', '-');
  const directory = `${below}/seed-${evidence.verdict.seed}-${stamp}`;
  const firstCreated = await mkdir(directory, { recursive: true, mode: 0o700 });
  await copyHosts(cluster, directory, report);
  const operations = history.keys.flatMap((key) => history.of(key));
  const lines = operations.map((operation) => JSON.stringify(operation));
  await writeFile(`${directory}/history.jsonl`, `${lines.join('\n')}\n`);
  await writeFile(`${directory}/journal.txt`, `${journal.join('\n')}\n`);
  const violations = { ...evidence.verdict.violations, leftovers: await takeDown() };
  const verdict = { ...evidence.verdict, violations };
  if (!passed(verdict)) {
    await writeFile(`${directory}/verdict.json`, `${JSON.stringify(verdict, null, 2)}\n`);
    return { verdict, kept: directory };
  }
  await removeTree(directory);
  // Another run may have put its evidence into the new directory meanwhile.
  if (firstCreated !== directory) await rmdir(below).catch(() => {});
  return { verdict, kept: undefined };
}

async function copyHosts(
  cluster: Evidence['cluster'],
  directory: string,
  report: KeepOptions['report'],
): Promise<void> {
  for (const host of cluster.machines) {
    for (const path of [...PATHS, ...RUNTIME_LOGS]) {
      if (RUNTIME_LOGS.includes(path) && !(await exists(`${cluster.directory(host)}/${path}`)))
        continue;
      await cp(`${cluster.directory(host)}/${path}`, `${directory}/${host}/${path}`, {
        recursive: true,
        filter: (source) => !source.endsWith('.sock'),
      }).catch((error: unknown) =>
        report(`could not keep ${path} of ${host}: ${messageOf(error)}`),
      );
    }
  }
}
