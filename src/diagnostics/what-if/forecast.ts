/** Answers for one machine or for each: if it dies now, which workloads stop, and for how long? */

import { addVolumeIndexes } from '../../../agents/cluster/common/volume-index.ts';
import { addStorageIndexes, storageView } from '../../../agents/cluster/scheduler/volume-binder.ts';
import { isHostAlive } from '../../../agents/common/host-state.ts';
import type { ObjectRef } from '../../contracts/diagnostics.ts';
import type { Forecast, MachineForecast, Outage, QuorumLoss } from '../../contracts/what-if.ts';
import type { NodeStatusReport } from '../../control/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { runInSharedBudget, type Steps } from '../../lib/event-loop/time-budget.ts';
import { KeyedMutex } from '../../lib/keyed-mutex.ts';
import { EVERY_OBJECT } from '../types.ts';
import { listOf, refOf } from '../why/common/refs.ts';
import { decideImages } from './decide-images.ts';
import { byRisk, decideOutage, shortestOfEach } from './decide-outages.ts';
import { decideQuorum } from './decide-quorum.ts';
import { findCasualties, type Site } from './find-casualties.ts';
import { ImageSurvey, type ImageSurveySources } from './image-survey.ts';
import { takeCensus } from './take-census.ts';
import type { Casualty, FailOverSettings, Replica } from './types.ts';

export type ForecastSources = ImageSurveySources & {
  readonly client: Replica['client'];
  readonly clock: Clock;
  readonly replacement: FailOverSettings;
  readonly status: () => NodeStatusReport;
  linkOf(node: string): { readonly isMetered: boolean };
};

export type ForecastQuestion = {
  /** The name of a node or a witness. Default: all. */
  readonly machine?: string | undefined;
  readonly mayRead: (object: ObjectRef) => boolean;
  readonly signal: AbortSignal;
};

type Machine = { readonly name: string; readonly title: string; readonly isLost: boolean };

/** The outages that one answer lists, shared evenly among its machines. */
const OUTAGES_MAX = 2000;

const INDEXED_KINDS = [
  'Pod',
  'PersistentVolume',
  'PersistentVolumeClaim',
  'VolumeAttachment',
  'CSIStorageCapacity',
] as const;
/** A new informer does not sync without a quorum, and the forecast must answer then too. */
const SYNC_MS_MAX = 1000;

/** By node. A census takes much memory in a large cluster, so forecasts take turns. */
const turns = new KeyedMutex();

/** Rejects with config-invalid if there is no such machine, and when the signal fires. */
export async function forecast(
  sources: ForecastSources,
  question: ForecastQuestion,
): Promise<Forecast> {
  const release = await turns.take(sources.status().peer, question.signal);
  return forecastNow(sources, question).finally(release);
}

async function forecastNow(
  sources: ForecastSources,
  question: ForecastQuestion,
): Promise<Forecast> {
  const { client, clock, replacement: settings } = sources;
  const { mayRead, signal } = question;
  const run = <T>(steps: Steps<T>) => runInSharedBudget({ clock, signal }, steps);
  await indexStorage(client, signal);
  const [status, nowMs] = [sources.status(), clock.nowMs()];
  const census = await run(takeCensus(sources));
  const site: Site = { client, settings, nowMs, census, storage: storageView(client) };
  const images = new ImageSurvey(sources, census.snapshot);

  function* outagesOf(name: string, casualties: readonly Casualty[]): Steps<Outage[]> {
    const machine = { name, isMetered: sources.linkOf(name).isMetered };
    const outages: Outage[] = [];
    for (const { workload, pod, fate } of casualties) {
      const withImages = decideImages(pod, fate, images.factsWithout(name));
      outages.push(decideOutage({ workload, pod, fate: withImages }, machine));
      yield;
    }
    return shortestOfEach(outages);
  }

  const asked = machinesOf(site, status, question.machine);
  const machines: MachineForecast[] = [];
  for (const machine of asked) {
    const { name, isLost } = machine;
    if (isLost) {
      const summary = `${name} is lost already`;
      machines.push({ machine: name, risk: 'ok', summary, isLost, outages: [], outageCount: 0 });
      continue;
    }
    const quorumLoss = decideQuorum(status, name);
    const isVisible = ({ workload, pod }: Casualty) => mayRead(workload) && mayRead(refOf(pod));
    const casualties = await run(
      findCasualties(site, { name, keepsQuorum: !quorumLoss, isVisible }),
    );
    await images.askFor(casualties, signal);
    const outages = await run(outagesOf(name, casualties));
    const listed = outages.slice(0, Math.ceil(OUTAGES_MAX / asked.length));
    machines.push({ ...summarize(machine, outages, quorumLoss), outages: listed });
  }
  const [worst] = machines.sort(byRisk);
  const scope = mayRead(EVERY_OBJECT) && ({ isComplete: true } as const);
  return { risk: worst?.risk ?? 'ok', ...scope, time: new Date(nowMs).toISOString(), machines };
}

/** An index that is read before its informer has built it would be completed in a single turn. */
async function indexStorage(client: Replica['client'], signal: AbortSignal): Promise<void> {
  addVolumeIndexes(client);
  addStorageIndexes(client);
  const informers = INDEXED_KINDS.map((kind) => client.informer(kind));
  const deadline = AbortSignal.any([signal, AbortSignal.timeout(SYNC_MS_MAX)]);
  await Promise.allSettled(informers.map((one) => one.whenIndexed(deadline)));
  for (const one of informers) if (one.synced) await one.whenIndexed(signal);
}

/** The nodes and then the witnesses, or the one that is `wanted`. */
function machinesOf({ census }: Site, status: NodeStatusReport, wanted?: string): Machine[] {
  const nodes = census.snapshot
    .nodes()
    .map(({ name, node }) => ({ name, title: name, isLost: !isHostAlive(node) }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const witnesses = (status.witnesses ?? []).map(({ node: name, connected }) => ({
    name,
    title: `the witness ${name}`,
    isLost: !connected,
  }));
  const all = [...nodes, ...witnesses];
  if (wanted === undefined) return all;
  const found = all.find(({ name }) => name === wanted);
  if (found) return [found];
  const known = listOf(all.map(({ name }) => name));
  throw new SkeinError(
    'config-invalid',
    `there is no machine "${wanted}"; the cluster has ${known}`,
  );
}

function summarize(
  { name, title }: Machine,
  outages: readonly Outage[],
  quorumLoss: QuorumLoss | undefined,
): Omit<MachineForecast, 'outages'> {
  const count = outages.length;
  const effect = count > 1 ? `${count} workloads stop` : `${count || 'no'} workload stops`;
  return {
    machine: name,
    risk: quorumLoss ? 'error' : (outages[0]?.risk ?? 'ok'),
    summary: `If ${title} dies, ${quorumLoss ? 'the quorum is lost and ' : ''}${effect}`,
    ...(quorumLoss && { quorumLoss }),
    outageCount: count,
  };
}
