/** Text output of the recovery commands. */

import type { RecoveryPlan } from '../recovery/recover.ts';
import type { DataDirReport } from '../recovery/verify.ts';
import { humanBytes, plural } from './output.ts';

/**
 * Printed whenever a witness is a voter, even if it seems to be down. `skein recover` checks which
 * members still answer, but a witness behind NAT never does, even while it runs.
 */
const WITNESS_CAUTION =
  'If the witness still runs, start this node instead: it may have writes that this node lacks.';

const CUT_OFF_CAUTION =
  'Switch off voters that may only be cut off: their pods, fenced ones too, would run twice.';

const line = (label: string, text: string): string => `${label.padEnd(10)}${text}`;

/** `skein verify <data-dir>`. */
export function describeDataDir(report: DataDirReport): string {
  const { log, snapshot, state, findings, leftovers } = report;
  const { standing, segments } = log;
  const bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0);
  const names = new Map(state?.members.map(({ peer, node }) => [peer, node]));
  const voters = standing?.voters.map((peer) => names.get(peer) ?? peer).sort() ?? [];
  const learners = standing?.learners.map((peer) => names.get(peer) ?? peer).sort() ?? [];
  const lines = [
    line('node', `${report.node ?? 'unknown'} (${report.peer ?? 'without a key'})`),
    line('cluster', report.clusterId ?? 'unknown'),
    line('log', `${log.directory}: ${plural(segments.length, 'segment')}, ${humanBytes(bytes)}`),
    snapshot &&
      line(
        'snapshot',
        `at term ${snapshot.term}, index ${snapshot.index}: ${humanBytes(snapshot.bytes)}`,
      ),
    standing?.firstIndex !== undefined
      ? line('entries', `${standing.firstIndex} to ${standing.lastIndex} follow the snapshot`)
      : undefined,
    ...(standing ? describeStanding(standing) : []),
    state && line('revision', String(state.revision)),
    state && line('objects', String(state.objects)),
    standing && line('voters', voters.join(', ')),
    learners.length > 0 ? line('learners', learners.join(', ')) : undefined,
    '',
    ...findings.map(({ kind, file, offset, what }) => {
      const place = offset === undefined ? file : `${file}, byte ${offset}`;
      return `${kind === 'torn' ? 'torn   ' : 'DAMAGED'} ${place}: ${what}`;
    }),
    ...leftovers.map((file) => `unused  ${file}`),
    report.intact
      ? 'intact: the node can start from this'
      : 'damaged: the node must not start from this, because it may have forgotten what it acknowledged.\n' +
        'If the others are a majority: skein remove <node> there, skein reset --yes --keep-pods here, and join anew.\n' +
        'If they are none: see docs/operate/recovery.md.',
  ];
  return lines.filter((text) => text !== undefined).join('\n');
}

function describeStanding(standing: NonNullable<DataDirReport['log']['standing']>): string[] {
  const { term, lastTerm, lastIndex, commit, uncertain } = standing;
  return [
    line('newest', `term ${lastTerm}, index ${lastIndex}`),
    line('committed', `index ${commit} at least${describeUncertain(uncertain)}`),
    line('term', String(term)),
  ];
}

const describeUncertain = (count: number): string =>
  count === 0 ? '' : `; ${plural(count, 'entry', 'entries')} behind it may have been acknowledged`;

/** The lines of `skein restore` and `skein recover` about what an operator must confirm afterwards. */
export function describeDoubt({
  volumesInDoubt,
  isHub,
}: Pick<RecoveryPlan, 'volumesInDoubt' | 'isHub'>): string[] {
  const volumes = [
    line(
      'volumes',
      `${plural(volumesInDoubt, 'replicated volume')} will be in doubt until you choose a copy:`,
    ),
    line('', 'skein volume list, skein volume choose. Reset their nodes only with --keep-pods'),
  ];
  const fleet = [
    line('fleet', 'this hub may have lost revocations, and will refuse its sites:'),
    line('', 'check kubectl get sites --show-labels, then run skein fleet accept --all'),
  ];
  return [...(volumesInDoubt > 0 ? volumes : []), ...(isHub ? fleet : [])];
}

/** The plan of `skein recover`, shown before it is executed. */
export function describePlan(plan: RecoveryPlan, answering: readonly string[]): string {
  const { standing, others } = plan;
  const described = others.map(({ node, votes, witness }) => {
    const traits = [
      ...(witness ? ['witness'] : []),
      votes ? 'votes' : 'follows',
      ...(answering.includes(node) ? ['ANSWERS'] : []),
    ];
    return `${node} (${traits.join(', ')})`;
  });
  return [
    line('survivor', `${plan.node} (${plan.peer})`),
    line('cluster', plan.clusterId),
    ...describeStanding(standing),
    line('state', `revision ${plan.revision}, ${plural(plan.objects, 'object')}`),
    line('others', described.join(', ') || 'none'),
    ...(plan.workers.length > 0 ? [line('workers', plan.workers.join(', '))] : []),
    ...describeDoubt(plan),
    '',
    ...(others.some(({ witness, votes }) => witness && votes) ? [WITNESS_CAUTION] : []),
    ...(others.some(({ witness, votes }) => !witness && votes) ? [CUT_OFF_CAUTION] : []),
    plan.partner === undefined
      ? 'Compare the line "newest" of all survivors: the highest term wins, then the highest index.'
      : `Recover one of the two machines only: make sure that nobody does so on ${plan.partner}.`,
  ].join('\n');
}
