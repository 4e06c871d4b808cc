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
const VACATE_ROUNDS_MAX = 20;

/** Throws prerequisite-missing, naming the right that this process lacks. */
export async function checkRights(): Promise<void> {
  const right = (await runCommand('bash', ['-c', '. "$0"; missing_lab_right', RIGHTS])).trim();
  if (right === '') return;
  const remedy = 'in a container, use --privileged; or simulate the pods with: skein sandbox';
  throw new SkeinError('prerequisite-missing', `a lab needs ${right}; ${remedy}`);
}

/**
 * Call this when no state was found for the lab. Throws config-invalid if a lab of that name is
 * running nevertheless. Its state is then below another SKEIN_LAB_DIR, which happens easily because
 * sudo drops that variable.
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
  // If the root group is empty and we did not empty it, an init system did. Leave it to that system
  // to decide which controllers are passed on.
  if ((await processesOfRoot()).length === 0 && !(await exists(`${CGROUPS}/init`))) return;
  await mkdir(`${CGROUPS}/init`, { recursive: true });
  for (let round = 0; round < VACATE_ROUNDS_MAX; round++) {
    for (const pid of await processesOfRoot()) await writeUnless('ESRCH', 'init/cgroup.procs', pid);
    // Enable the controllers for the child groups. That also makes the kernel refuse processes in
    // the root group, where a node would otherwise move its daemons. The write fails with EBUSY if
    // a process has forked since the list was read; the next round then moves that process.
    const controllers = await readFile(`${CGROUPS}/cgroup.controllers`, 'utf8');
    const enabled = controllers.replace(/\S+/g, '+$&');
    if (await writeUnless('EBUSY', 'cgroup.subtree_control', enabled)) return;
  }
  const problem = `processes stay in this container's root cgroup (${CGROUPS}/cgroup.procs)`;
  const remedy = 'end the other commands that run in the container, and try again';
  throw new SkeinError('prerequisite-missing', `${problem}; ${remedy}`);
}

/** Leaves out the processes of other pid namespaces, which the kernel lists as 0. */
async function processesOfRoot(): Promise<string[]> {
  return (await readFile(`${CGROUPS}/cgroup.procs`, 'utf8')).match(/^[1-9]\d*$/gm) ?? [];
}

/** Writes a file below the root group. Resolves with false if the kernel answers `errorCode`. */
async function writeUnless(errorCode: string, file: string, text: string): Promise<boolean> {
  try {
    await writeFile(`${CGROUPS}/${file}`, text);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === errorCode) return false;
    throw error;
  }
}
