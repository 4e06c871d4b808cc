/** A report as text. Pure. */

import { describeObject, escapeControls } from '../../cli/output.ts';
import type { ObjectRef } from '../../contracts/diagnostics.ts';
import { IMPORT_DATA } from '../../resources/storage/imported-claims.ts';
import type { ObjectReport, Report } from './report.ts';

const COLUMNS = 110;
const OUTCOMES = ['created', 'updated', 'started', 'current', 'deferred', 'refused'] as const;

export function describeReport(report: Report): string {
  const { objects, claims, unread, vanished } = report;
  const having = (test: (object: ObjectReport) => unknown) => objects.filter(test);
  const sections = [
    ...(report.state === 'planned' ? ofPlan(objects) : []),
    section(
      'Will not move',
      byReason(
        having(({ fate }) => fate === 'unsupported'),
        namesOf,
      ),
    ),
    section('Moves, but needs your attention', [
      ...objects.flatMap((one) => one.warnings.map((text) => `${describeObject(one)}: ${text}`)),
      ...claims.flatMap((one) => (one.warning ? `${describeObject(one)}: ${one.warning}` : [])),
    ]),
    section(
      'Could not be read, and so does not move',
      byReason(unread, (some) => wrapped(some.map(({ resource }) => resource))),
    ),
    section('Gone from the old cluster, and not deleted in Skein', vanished.map(ofVanished)),
    section(
      'Data of claims',
      claims.map(({ namespace, name, state, summary }) => {
        return `${namespace}/${name}: ${state === 'planned' ? '' : `${state}: `}${summary}`;
      }),
    ),
    section('Runs in both clusters', namesOf(having(({ runsInBoth }) => runsInBoth))),
    section('Stays stopped in Skein for now', namesOf(having(({ isHeld }) => isHeld))),
    section('Comes later', having(({ outcome }) => outcome === 'deferred').map(ofProblem)),
    section('Refused by Skein', having(({ outcome }) => outcome === 'refused').map(ofProblem)),
    verdictOf(report),
  ];
  return sections
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map(escapeControls).join('\n'))
    .join('\n\n');
}

function ofPlan(objects: readonly ObjectReport[]): string[][] {
  const {
    unchanged = [],
    changed = [],
    replaced = [],
    left = [],
  } = Object.groupBy(objects, ({ fate }) => fate);
  return [
    section('Moves unchanged', namesOf(unchanged)),
    section('Moves with a change', byReason(changed.map(withFields), namesOf)),
    section('Replaced by Skein', byReason(replaced, countsOf)),
    section('Left behind', byReason(left, countsOf)),
  ];
}

function withFields(object: ObjectReport): ObjectReport {
  return { ...object, reason: `${object.reason} (${object.fields?.join(', ')})` };
}

function verdictOf({ state, objects, claims, stopCommands, unread }: Report): string[] {
  const counts = OUTCOMES.flatMap((wanted) => {
    const count = objects.filter(({ outcome }) => outcome === wanted).length;
    return count === 0 ? [] : `${count} ${wanted}`;
  });
  const done = `Objects: ${counts.join(', ')}.`;
  const commands = stopCommands.map((command) => `  ${command}`);
  switch (state) {
    case 'planned':
      return [
        'Nothing was changed. With --apply the objects are copied, and only what runs in both clusters starts.',
        'Leave the old workloads running until it says to stop them.',
      ];
    case 'failed': {
      const byHand = `A claim that you fill by hand, or do without, counts as done with the annotation ${IMPORT_DATA}=complete in Skein.`;
      return [
        `${done} The import has failed in part.`,
        'Remove the causes above, and run this command again.',
        ...(commands.length > 0 ? ['Do not stop the old workloads yet.'] : []),
        ...(claims.some((claim) => claim.state === 'failed') ? [byHand] : []),
      ];
    }
    case 'waiting':
      if (commands.length === 0)
        return [`${done} The import is not complete yet: run this command again.`];
      return [
        `${done} The import is not complete yet. When you are ready for the downtime, stop the old workloads:`,
        ...commands,
        'Then run this command again. It copies what has changed, and starts them in Skein as they ran before.',
      ];
    case 'complete': {
      const isWhole =
        unread.length === 0 &&
        !objects.some(({ fate }) => fate === 'unsupported') &&
        !claims.some(({ warning }) => warning);
      return [
        `${done} The import is complete${isWhole ? '' : ', but for what is named above'}.`,
        'A Job that the old cluster has deleted, as after its TTL, runs again if you apply its manifest.',
        'Check the workloads with skein why, point your clients at Skein, and then shut the old cluster down.',
      ];
    }
  }
}

function ofVanished(object: Report['vanished'][number]): string {
  const isClaim = object.kind === 'PersistentVolumeClaim';
  const note = isClaim ? ': its copy is not final, so no pod can mount it' : ': it stays stopped';
  return describeObject(object) + (object.isStopped ? note : '');
}

const ofProblem = (object: ObjectReport): string => `${describeObject(object)}: ${object.problem}`;

function section(heading: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [`${heading}:`, ...lines.map((line) => `  ${line}`)];
}

function byReason<T extends { readonly reason?: string }>(
  objects: readonly T[],
  list: (objects: readonly T[]) => string[],
): string[] {
  return [...Map.groupBy(objects, ({ reason = '' }) => reason)].flatMap(([reason, some]) => [
    reason,
    ...list(some).map((line) => `  ${line}`),
  ]);
}

/** `Deployment shop/web, shop/till`, for each kind. */
function namesOf(objects: readonly ObjectRef[]): string[] {
  return [...Map.groupBy(objects, ({ kind }) => kind)].flatMap(([kind, some]) => {
    const names = some.map(({ namespace, name }) => (namespace ? `${namespace}/${name}` : name));
    return wrapped([`${kind} ${names[0]}`, ...names.slice(1)]);
  });
}

/** `3 Pod, 1 ReplicaSet`. */
function countsOf(objects: readonly ObjectRef[]): string[] {
  const byKind = Map.groupBy(objects, ({ kind }) => kind);
  return wrapped([...byKind].map(([kind, some]) => `${some.length} ${kind}`));
}

function wrapped([first = '', ...items]: readonly string[]): string[] {
  const lines = [first];
  for (const item of items) {
    const line = lines.pop() ?? '';
    if (line.length + item.length < COLUMNS) lines.push(`${line}, ${item}`);
    else lines.push(`${line},`, `  ${item}`);
  }
  return lines;
}
