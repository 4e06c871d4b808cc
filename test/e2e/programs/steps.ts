/** Runs a program's jobs, each of which builds on the ones before. */

import type { Test } from 'tap';
import type { Kubectl } from '../kubectl/kubectl.ts';

export type Steps = Record<string, (t: Test) => Promise<void>>;

/** Stops at the first step that fails, and then prints the logs of the programs' pods. */
export async function runSteps(t: Test, k: Kubectl, steps: Steps): Promise<void> {
  for (const [title, step] of Object.entries(steps)) {
    const results = await t.test(`${k.namespace}: ${title}`, { timeout: 0 }, step);
    if (results?.ok) continue;
    const logs = 'logs -l app.kubernetes.io/name --prefix --tail=40 --ignore-errors';
    const { stdout, stderr } = await k.try([logs]);
    t.comment(`${(await k.try(['get pods -o wide'])).stdout}${stdout}${stderr}`);
    return;
  }
}
