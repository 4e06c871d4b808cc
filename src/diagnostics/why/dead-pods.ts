/** Quotes pods that have failed or are gone, from the logs that their nodes keep. */

import type { Client } from '../../client/types.ts';
import type { Evidence, Explanation, ObjectRef, Remedy } from '../../contracts/diagnostics.ts';
import type { Journal } from '../../contracts/journal.ts';
import type {
  EndedContainer,
  EndedReport,
  LastLines,
  LastLinesAnswer,
  Quote,
} from '../../contracts/last-lines.ts';
import type { Clock } from '../../lib/clock.ts';
import { MIRROR_ANNOTATION } from '../../resources/core/pod/validation/pod-annotations.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import type { Period, ReadAccess } from '../types.ts';
import { shell } from './common/commands.ts';
import { isFault } from './common/diagnosis.ts';
import { groupOf, listOf, refTo, timeText, titleOf } from './common/refs.ts';
import { hasOutput, linesOf, outputEvidence, tellingLine } from './pods/output.ts';

export type DeadPodSources = {
  readonly client: Pick<Client, 'informer'>;
  readonly journal: Pick<Journal, 'read'>;
  readonly lastLines: LastLines;
  readonly clock: Clock;
};

/** A pod that died longer ago than this says little about a workload's present state. */
const RECENT_MS = 24 * 3_600_000;
const QUOTES_MAX = 10;
const DECISIONS_MAX = 3;
const BUILT_IN_GROUPS = ['', 'apps', 'batch'];

/**
 * Adds the last dead pod of `object` to its explanation, if the user may read the logs. An object
 * that is gone gets an explanation if such a pod is known, or if a node that might know one is silent.
 */
export async function withDeadPod(
  sources: DeadPodSources,
  { object, access }: { readonly object: ObjectRef; readonly access: ReadAccess },
  explaining: Promise<Explanation | undefined>,
): Promise<Explanation | undefined> {
  const { kind, namespace, name } = object;
  const mayHavePods = namespace !== undefined && BUILT_IN_GROUPS.includes(groupOf(object));
  if (!mayHavePods || !access.mayReadLog(refTo('Pod', namespace, kind === 'Pod' ? name : '')))
    return explaining;
  const choose = (ended: readonly EndedContainer[]) => lastDeath(sources, object, ended);
  // Run both at once, so that their waits for an unresponsive node do not add up.
  const [explanation, answer] = await Promise.all([
    explaining,
    sources.lastLines({ namespace, of: { kind, name }, choose }),
  ]);
  if (explanation === undefined) return explainGone(sources, object, answer);
  const [quote] = answer.quotes;
  if (hasOutput(explanation.evidence)) return explanation;
  const hasFault = isFault(explanation);
  const hasFailed = hasFault && (kind === 'Job' || kind === 'Pod');
  const isRelevant =
    quote && (hasFailed || sources.clock.nowMs() - Date.parse(quote.endedAt) < RECENT_MS);
  const evidence = [
    ...explanation.evidence,
    ...(isRelevant ? quoteEvidence(sources, namespace, quote) : []),
    ...(hasFault ? silenceEvidence(answer) : []),
  ];
  return { ...explanation, evidence };
}

/**
 * Reports the containers of a namespace that ended in a period, ordered by time. If there are too
 * many, failures are preferred.
 */
export async function reportEnded(
  sources: DeadPodSources,
  { namespace, sinceTime, untilTime }: Period,
): Promise<EndedReport> {
  let omitted = 0;
  const untilMs = untilTime === undefined ? Infinity : Date.parse(untilTime);
  // A successful exit in a pod that still exists is normal, as for init containers and Jobs.
  const isDeath = (run: EndedContainer) =>
    Date.parse(run.endedAt) <= untilMs && (run.exitCode !== 0 || !podOf(sources, namespace, run));
  const choose = (ended: readonly EndedContainer[]) => {
    const deaths = ended.filter(isDeath).reverse();
    const chosen = new Set(deaths.toSorted(failuresFirst).slice(0, QUOTES_MAX));
    omitted = deaths.length - chosen.size;
    return deaths.filter((run) => chosen.has(run));
  };
  const { quotes, unasked } = await sources.lastLines({ namespace, sinceTime, choose });
  const plain = quotes.map((quote) => ({ ...quote, lines: linesOf(quote.lines.join('\n')) }));
  return { quotes: plain, omitted, unasked };
}

/** Of the pod that died last, the container that failed last, or else the one that ended last. */
function lastDeath(
  sources: DeadPodSources,
  { kind, namespace = '' }: ObjectRef,
  ended: readonly EndedContainer[],
): EndedContainer[] {
  const last = ended.find((run) => {
    if (run.exitCode === 0 && kind === 'CronJob') return false;
    const pod = podOf(sources, namespace, run);
    return pod === undefined || pod.status?.phase === 'Failed';
  });
  const ofPod = ended.filter(({ podUid }) => podUid === last?.podUid);
  const finalRuns = Map.groupBy(ofPod, ({ container }) => container)
    .values()
    .flatMap((runs) => runs.slice(0, 1));
  return [...finalRuns].sort(failuresFirst).slice(0, 1);
}

function explainGone(
  sources: DeadPodSources,
  subject: ObjectRef,
  answer: LastLinesAnswer,
): Explanation | undefined {
  const [quote] = answer.quotes;
  if (quote === undefined && answer.unasked.length === 0) return undefined;
  const decisions = sources.journal.read({ subject }).slice(0, DECISIONS_MAX).reverse();
  const evidence = [
    ...decisions.map(({ text, time }) => ({ text, time })),
    ...(quote ? quoteEvidence(sources, subject.namespace ?? '', quote) : []),
    ...silenceEvidence(answer),
  ];
  const title = titleOf(subject);
  if (quote === undefined) {
    const cause = `${title} does not exist. It may have run earlier, but the logs of some nodes could not be searched for it`;
    return { subject, severity: 'unknown', reason: 'NodeSilent', cause, evidence, remedies: [] };
  }
  const lastWords = tellingLine(quote.lines.join('\n'));
  const end = `container ${quote.container} ended at ${timeText(new Date(quote.endedAt))} with exit code ${quote.exitCode}`;
  const cause = `${title} no longer exists; ${end}${lastWords && `: ${lastWords}`}`;
  const remedies = [readAllLogs(subject)];
  return { subject, severity: 'warning', reason: 'Deleted', cause, evidence, remedies };
}

function quoteEvidence(sources: DeadPodSources, namespace: string, quote: Quote): Evidence[] {
  const { pod: name, container, node, exitCode, endedAt: time, lines } = quote;
  const successor = sources.client.informer('Pod').get({ namespace, name });
  const pod = podOf(sources, namespace, quote)
    ? `pod ${name}`
    : `the ${successor ? 'earlier' : 'deleted'} pod ${name}`;
  const text = `container ${container} of ${pod} ended on ${node} with exit code ${exitCode}`;
  return [{ text, time }, ...outputEvidence(lines.join('\n'))];
}

function silenceEvidence({ unasked }: LastLinesAnswer): Evidence[] {
  const text = `the logs that ${listOf(unasked)} may keep of dead pods could not be read`;
  return unasked.length === 0 ? [] : [{ text }];
}

function readAllLogs({ kind, namespace = '', name }: ObjectRef): Remedy {
  const command = shell('skein', 'logs', '-n', namespace, `${kind.toLowerCase()}/${name}`);
  return { text: 'Read all its output', command };
}

/**
 * Returns the pod of a run. Undefined if the pod is gone, even if another pod has its name now. A
 * static pod's uid is the hash in its mirror pod's annotation.
 */
function podOf(
  { client }: DeadPodSources,
  namespace: string,
  run: EndedContainer,
): Pod | undefined {
  const pod = client.informer('Pod').get({ namespace, name: run.pod });
  const { uid, annotations } = pod?.metadata ?? {};
  return (annotations?.[MIRROR_ANNOTATION] ?? uid) === run.podUid ? pod : undefined;
}

function failuresFirst(a: EndedContainer, b: EndedContainer): number {
  return Number(a.exitCode === 0) - Number(b.exitCode === 0);
}
