/** What `skein restore` prints. Pure. */

import { describeDoubt } from '../../../cli/describe-recovery.ts';
import { formatTable } from '../../../cli/output.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import type { Restored } from '../../../recovery/restore.ts';
import { SITE_RESTORE } from '../kinds/restore.ts';
import { ID_DIGITS } from '../restic/choose-run.ts';
import type { ListedRun } from '../restic/layout.ts';
import type { SiteChoices } from '../site/prepare-site.ts';
import type { RestoredSite } from '../site/restore-site.ts';

/** `more` has further lines about the backup's contents. */
export function describeRestored(
  path: string,
  restored: Restored,
  more: readonly string[] = [],
): string {
  const { header, clusterId, node, revision, objects, nodesLeftOut, podsLeftOut, podsLost } =
    restored;
  return [
    `${node} is the first node of the new cluster ${clusterId}, from ${path}`,
    `revision  ${revision} (the backup had ${header.revision}, of ${header.time})`,
    `objects   ${objects}`,
    ...(nodesLeftOut.length === 0
      ? []
      : [
          `left out  nodes ${nodesLeftOut.join(', ')} and ${podsLeftOut} pods that were bound to them`,
        ]),
    ...(podsLost.length === 0
      ? []
      : [`lost      pods that nothing owns, and nobody makes anew: ${podsLost.join(', ')}`]),
    ...describeDoubt(restored),
    ...more,
    restored.keysKept
      ? 'keys      those of the old cluster: kubeconfigs and tokens stay good'
      : 'keys      new ones: kubeconfigs and service account tokens of the old cluster are void',
    'next: skein up with the same settings; then skein token create, and skein join on further machines',
  ].join('\n');
}

/** As `describeRestored`, with what becomes of each volume. */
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
