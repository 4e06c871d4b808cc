/**
 * Detects whether the OS needs a reboot: from /run/reboot-required on Debian and Ubuntu, or by
 * asking dnf.
 */

import { stat } from 'node:fs/promises';
import type { System } from '../../../../host/upgrade-guard.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { exists, ifMissing } from '../../../../lib/missing-files.ts';

/** The paths of the rpm database: on Fedora and RHEL 10, and on RHEL 9. */
const RPM_DATABASES = ['/usr/lib/sysimage/rpm/rpmdb.sqlite', '/var/lib/rpm/rpmdb.sqlite'];
/**
 * With all repositories disabled, dnf needs no network. Its exit code is 1 both when a reboot is
 * needed and on an error, so the code is ignored and the output is parsed.
 */
const ASK_DNF = 'dnf --cacheonly --disablerepo="*" needs-restarting -r 2>&1 || :';

/**
 * Returns a function that tells whether a reboot is needed, and that rejects if dnf gives no
 * answer. dnf takes seconds on a small machine, so its answer is cached until the rpm database
 * changes. An answer that comes too late for one call is used by the next.
 */
export function rebootNeedOf(system: System): () => Promise<boolean> {
  const { root } = system;
  let last: { readonly changedMs: number; readonly answer: Promise<boolean> } | undefined;
  return async () => {
    if (await exists(`${root}/run/reboot-required`)) return true;
    const databases = RPM_DATABASES.map((path) => stat(root + path).catch(ifMissing(undefined)));
    const changedMs = (await Promise.all(databases)).find(Boolean)?.mtimeMs;
    if (changedMs === undefined || !(await exists(`${root}/usr/bin/dnf`))) return false;
    if (last?.changedMs !== changedMs) last = { changedMs, answer: askDnf(system) };
    return last.answer.catch((error: unknown) => {
      last = undefined;
      throw error;
    });
  };
}

async function askDnf({ run }: System): Promise<boolean> {
  const said = await run('sh', '-c', ASK_DNF);
  if (said.includes('Reboot is required')) return true;
  if (said.includes('Reboot should not be necessary')) return false;
  const text = `"dnf needs-restarting -r" gives no answer (it is in dnf-plugins-core or dnf5-plugins): ${said.trim()}`;
  throw new SkeinError('prerequisite-missing', text);
}
