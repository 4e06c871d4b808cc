/** What `skein restore` prints about a repository. Pure. */

import { formatTable } from '../../../cli/output.ts';
import { describeRestored } from '../../../cli/restore-command.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import { SITE_RESTORE } from '../kinds/restore.ts';
import { ID_DIGITS } from '../restic/choose-run.ts';
import type { ListedRun } from '../restic/layout.ts';
import type { SiteChoices } from '../site/prepare-site.ts';
import type { RestoredSite } from '../site/restore-site.ts';

/** The text of `describeRestored`, extended with what happens to each volume of the site. */
export function describeSite(
  site: RestoredSite,
  { nodes = 1, keepSuspended }: Pick<SiteChoices, 'nodes' | 'keepSuspended'>,
): string {
  const { run, newerRuns, volumes, images, failed } = site;
  const line = (start: string, names: readonly string[]) =>
    names.length === 0 ? [] : [`${start}: ${names.join(', ')}`];
  const when = nodes > 1 ? `${nodes} nodes are Ready` : 'this node runs';
  const more = [
    ...line(`newer     ${newerRuns.length} runs, the last of them`, newerRuns.slice(0, 1)),
    ...line(`volumes   filled once ${when}`, volumes.restored),
    ...line('          these wait for a second node', nodes > 1 ? [] : volumes.replicated),
    ...line('MISSING   not in this run, so their pods wait', volumes.missing),
    ...line('external  not in this run, and left as they are', volumes.external),
    ...line('lost      in no backup', volumes.lost),
    ...failed.map(({ part, message }) => `FAILED    ${part}: ${message}`),
    `images    ${images} to load`,
    `backups   suspended until ${keepSuspended ? 'you resume them' : 'the restore is complete'}`,
  ];
  const last = `then: skein why restore/${SITE_RESTORE} shows the progress`;
  return `${describeRestored(`run ${run.run}`, site, more)}\n${last}`;
}

/** A table of runs. */
export function describeRuns(runs: readonly ListedRun[]): string {
  if (runs.length === 0) return 'the repository has no runs';
  return formatTable(
    ['RUN', 'ID', 'ENDED', 'PARTS', 'SCHEDULE', 'SITE'],
    runs.map(({ run, index, timeMs, isComplete, isUnreadable, schedule, site }) => [
      run || '?',
      index.slice(0, ID_DIGITS),
      ...(isUnreadable
        ? ['?', 'unreadable']
        : [isoSeconds(timeMs), isComplete ? 'complete' : 'partial']),
      schedule,
      site.slice(0, ID_DIGITS),
    ]),
  );
}
