/** From the kernel's counters to the table of `scripts/bench idle`. Pure. */

import type { Row } from '../common/report.ts';

/** Totals of some processes and their host at one moment. */
export type Counters = {
  readonly atMs: number;
  readonly cpuSeconds: number;
  /** Voluntary context switches, by thread id. */
  readonly sleeps: ReadonlyMap<string, number>;
  readonly sentBytes: number;
  readonly writtenBytes: number;
  readonly residentMib: number;
};

export type Usage = {
  /** Of one core. */
  readonly cpuPercent: number;
  readonly wakeUpsPerSecond: number;
  readonly sentMbPerDay: number;
  readonly writtenMbPerDay: number;
  readonly residentMib: number;
};

/** `voter` is the mean of the two followers. */
export type Trio = { readonly leader: Usage; readonly voter: Usage };

export type WithWorker = Trio & { readonly worker: Usage };

export type IdleFigures = {
  readonly current: Trio & { readonly learner: Usage; readonly metered: Usage };
  readonly release: Trio;
  readonly kubernetes: Usage;
  /** The names of the peers. */
  readonly names: { readonly release: string; readonly kubernetes: string };
};

/** The number of nodes in each of the two clusters that `sizeRows` compares. */
export const SIZES = { small: 4, large: 30 };

const SECTOR_BYTES = 512;
const DAY_SECONDS = 86_400;
const ROLES = [
  { role: 'voter', name: 'a voter', sentMbMax: 200 },
  { role: 'leader', name: 'the leader of three', sentMbMax: 400 },
  { role: 'learner', name: 'a learner', sentMbMax: 25 },
  { role: 'metered', name: 'a learner with `--link metered`', sentMbMax: 3 },
] as const;
const FIGURES = [
  { key: 'cpuPercent', what: 'CPU', unit: '% of a core', digits: 2 },
  { key: 'wakeUpsPerSecond', what: 'wake-ups', unit: 'a second', digits: 1 },
  { key: 'sentMbPerDay', what: 'sent', unit: 'MB a day', digits: 1 },
  { key: 'writtenMbPerDay', what: 'written to the disk', unit: 'MB a day', digits: 1 },
  { key: 'residentMib', what: 'resident memory', unit: 'MiB', digits: 0 },
] as const;
const COMPARED = FIGURES.filter(({ key }) => key === 'cpuPercent' || key === 'sentMbPerDay');

/** `text` is a block device's file `stat` in sysfs. */
export function parseWrittenBytes(text: string): number {
  return Number(text.trim().split(/\s+/)[6]) * SECTOR_BYTES;
}

/** `text` is /proc/net/dev. NaN if it lacks the interface. */
export function parseSentBytes(text: string, name: string): number {
  const rows = text.split('\n').map((line) => line.trim().split(/[:\s]+/));
  return Number(rows.find(([first]) => first === name)?.[9]);
}

/**
 * Counts voluntary context switches. `text` is a thread's file `status`, or empty if the thread has
 * ended, which gives 0.
 */
export function parseSleeps(text: string): number {
  return Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(text)?.[1] ?? 0);
}

/** The rates between two readings. Wake-ups of threads that ended in between are not counted. */
export function usageBetween(first: Counters, last: Counters): Usage {
  const seconds = (last.atMs - first.atMs) / 1000;
  const mbPerDay = (bytes: number) => ((bytes / seconds) * DAY_SECONDS) / 1e6;
  let sleeps = 0;
  for (const [thread, count] of last.sleeps) {
    sleeps += Math.max(0, count - (first.sleeps.get(thread) ?? 0));
  }
  return {
    cpuPercent: (100 * (last.cpuSeconds - first.cpuSeconds)) / seconds,
    wakeUpsPerSecond: sleeps / seconds,
    sentMbPerDay: mbPerDay(last.sentBytes - first.sentBytes),
    writtenMbPerDay: mbPerDay(last.writtenBytes - first.writtenBytes),
    residentMib: last.residentMib,
  };
}

export function meanUsage(usages: readonly Usage[]): Usage {
  const mean = (key: keyof Usage) => usages.reduce((sum, one) => sum + one[key], 0) / usages.length;
  return Object.fromEntries(FIGURES.map(({ key }) => [key, mean(key)])) as Usage;
}

/**
 * For each figure, a row for each role and a row for Kubernetes. Kubernetes has no row for traffic,
 * because its servers all run on one host.
 */
export function idleRows({ current, release, kubernetes, names }: IdleFigures): Row[] {
  return FIGURES.flatMap(({ key, what, unit, digits }) => {
    const show = (usage: Usage) => `${usage[key].toFixed(digits)} ${unit}`;
    const rows = ROLES.map(({ role, name, sentMbMax }): Row => {
      const before = role === 'leader' || role === 'voter' ? release[role] : undefined;
      const ratio = before?.[key] ? ` (${(current[role][key] / before[key]).toFixed(2)} x)` : '';
      const goals = {
        cpuPercent: before ? '0.25 x' : 'none',
        wakeUpsPerSecond: 'none',
        sentMbPerDay: `${sentMbMax} ${unit}`,
        writtenMbPerDay: `20 ${unit}`,
        residentMib: `150 ${unit}`,
      };
      return {
        what: `${what}, ${name}`,
        measured: `${show(current[role])}${ratio}`,
        ...(before && { peer: `${names.release}: ${show(before)}` }),
        goal: goals[key],
      };
    });
    const theirs = { what: `${what}, ${names.kubernetes}`, measured: '', peer: show(kubernetes) };
    return key === 'sentMbPerDay' ? rows : [...rows, { ...theirs, goal: 'none' }];
  });
}

/** CPU and traffic of each role in the large cluster, beside the same role in the small one. */
export function sizeRows({ small, large }: Record<keyof typeof SIZES, WithWorker>): Row[] {
  const names = { voter: 'a voter', worker: 'a worker', leader: 'the leader' };
  return COMPARED.flatMap((figure) =>
    (['voter', 'worker', 'leader'] as const).map((role) => ({
      what: `${figure.what}, ${names[role]} among ${SIZES.large} nodes`,
      ...compare(figure, large[role], { name: `among ${SIZES.small}`, usage: small[role] }),
      goal: role === 'leader' ? 'none' : '1 x',
    })),
  );
}

/** CPU and traffic with an Ingress and alerts, beside the same role in release 0.4.0. */
export function shopRows({ current, release }: Record<'current' | 'release', Trio>): Row[] {
  const names = { voter: 'a voter', leader: 'the leader' };
  return COMPARED.flatMap((figure) =>
    (['voter', 'leader'] as const).map((role) => ({
      what: `${figure.what}, ${names[role]} with an Ingress and alerts`,
      ...compare(figure, current[role], { name: '0.4.0', usage: release[role] }),
      goal: '1 x',
    })),
  );
}

function compare(
  { key, unit, digits }: (typeof FIGURES)[number],
  usage: Usage,
  peer: { readonly name: string; readonly usage: Usage },
): Pick<Row, 'measured' | 'peer'> {
  const [ours, theirs] = [usage[key], peer.usage[key]];
  return {
    measured: `${ours.toFixed(digits)} ${unit} (${(ours / theirs).toFixed(2)} x)`,
    peer: `${peer.name}: ${theirs.toFixed(digits)} ${unit}`,
  };
}
