/** What a lab needs of the machine, or of the container in which it runs. */

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { SkeinError } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { exists } from '../lib/missing-files.ts';
import { processesIn } from './host-processes.ts';
import { LAB_NODES_MAX, planLab } from './plan.ts';
import { labRoot } from './state.ts';

/** A shell script, because `scripts/up` needs the same answer before it has installed Node.js. */
const RIGHTS = fileURLToPath(new URL('../../scripts/lib/rights.sh', import.meta.url));
const CGROUPS = '/sys/fs/cgroup';

/** Throws prerequisite-missing, naming the right that this process lacks. */
export async function checkRights(): Promise<void> {
  const right = (await runCommand('bash', ['-c', '. "$0"; missing_lab_right', RIGHTS])).trim();
  if (right === '') return;
  const remedy = 'in a container, use --privileged; or simulate the pods with: skein sandbox';
  throw new SkeinError('prerequisite-missing', `a lab needs ${right}; ${remedy}`);
}

/**
 * For a lab that has no state: throws config-invalid if a lab of that name runs all the same. Its
 * state is then below another SKEIN_LAB_DIR, a variable that sudo drops.
 */
export async function refuseLabElsewhere(name: string): Promise<void> {
  const largest = planLab({ root: labRoot(), name, index: 0, nodes: LAB_NODES_MAX, witness: true });
  const processes = await Promise.all(largest.hosts.map(({ netns }) => processesIn(netns)));
  if (processes.flat().length === 0) return;
  const remedy =
    'set SKEIN_LAB_DIR as at its start; with sudo, put the variable after the word sudo';
  throw new SkeinError(
    'config-invalid',
    `lab "${name}" runs, but not from ${labRoot()}; ${remedy}`,
  );
}

/**
 * With cgroup v2, a group that has processes cannot pass its controllers on to child groups. Only the
 * machine's root group is exempt, and the root of a container is an ordinary group. So in a container
 * this moves all processes to the child group `init`, as Docker in Docker does.
 */
export async function vacateContainerCgroup(): Promise<void> {
  // Every group of cgroup v2 has this file, except the machine's root.
  if (!(await exists(`${CGROUPS}/cgroup.type`))) return;
  // A process of another pid namespace is listed as 0.
  const pids = (await readFile(`${CGROUPS}/cgroup.procs`, 'utf8')).match(/^[1-9]\d*$/gm) ?? [];
  if (pids.length === 0) return;
  await mkdir(`${CGROUPS}/init`, { recursive: true });
  for (const pid of pids) {
    await writeFile(`${CGROUPS}/init/cgroup.procs`, pid).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ESRCH') throw error;
    });
  }
  // A node moves its daemons to the root group if it can. The kernel refuses that from now on.
  const controllers = await readFile(`${CGROUPS}/cgroup.controllers`, 'utf8');
  await writeFile(`${CGROUPS}/cgroup.subtree_control`, controllers.replace(/\S+/g, '+$&'));
}
