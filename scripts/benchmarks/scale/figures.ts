/** The sizes and the table of `scripts/bench scale`. Pure. */

import { tableOf } from '../../lib/markdown-table.ts';

export type Size = { readonly nodes: number; readonly pods: number };

/** The cost of some work: its wall time, and the CPU time of each replica, the leader's first. */
export type Cost = { readonly wallMs: number; readonly cpuMs: readonly number[] };

export type ZoneLoss = {
  readonly nodes: number;
  readonly noticedMs: number;
  /** From the loss until all its pods are Ready elsewhere. */
  readonly replacedMs: number;
};

export type SkeinFigures = {
  readonly join: Cost;
  readonly idle: Cost;
  readonly deadNodeMs: readonly number[];
  readonly scheduling: Cost;
  readonly running: Cost;
  readonly workerMib: { readonly before: number; readonly after: number };
  readonly leaderMib: number;
  readonly zone: ZoneLoss;
  readonly nodesBack: Cost;
  readonly podsBackMs: number;
  /** Raft terms that began after the comparison of schedulers. */
  readonly elections: number;
  /** How often an overloaded replica reset, refused or ended a request or a watch of the client. */
  readonly interruptions: number;
};

export type ScaleFigures = Size & SkeinFigures & { readonly kubernetes: Cost };

export const SIZES: Readonly<Record<'full' | 'quick', readonly Size[]>> = {
  full: [10, 100, 1000].map((nodes) => ({ nodes, pods: 100 * nodes })),
  quick: [{ nodes: 10, pods: 200 }],
};
/** A hollow worker has room for 250 pods, and needs spare room for the pods of a lost zone. */
const PODS_PER_NODE_MAX = 150;
/** Three in each zone. */
const NODES_MIN = 9;

/** The number of pods by which the schedulers are compared. */
export const scheduledOf = ({ pods }: Size): number => Math.min(pods, 3000);

/** The number of pods while nodes fail. */
export const podsAtFaults = ({ pods }: Size): number => Math.ceil(pods / 10);

/** Parses `10x1000,100x10000`. Throws if it is malformed. */
export function parseSizes(text: string): Size[] {
  return text.split(',').map((word) => {
    const [, nodes = 0, pods = 0] = (/^(\d+)x(\d+)$/.exec(word) ?? []).map(Number);
    if (nodes >= NODES_MIN && pods >= nodes && pods <= nodes * PODS_PER_NODE_MAX) {
      return { nodes, pods };
    }
    throw new Error(
      `--sizes: expected nodes and pods as in 100x10000, with ${NODES_MIN} nodes or more and 1 to ${PODS_PER_NODE_MAX} pods on each; got "${word}"`,
    );
  });
}

const count = (n: number): string => Math.round(n).toLocaleString('en-US');
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const leaderMs = ({ cpuMs }: Cost): number => cpuMs[0] ?? Number.NaN;
const allMs = ({ cpuMs }: Cost): number => cpuMs.reduce((sum, ms) => sum + ms, 0);
const each = (ms: number, n: number): string => `${(ms / n).toFixed(2)} ms`;
const percent = (ms: number, { wallMs }: Cost): string => `${((100 * ms) / wallMs).toFixed(1)} %`;
const times = (ratio: number): string => `${ratio.toFixed(1)} x`;
const podMs = (one: ScaleFigures): number => allMs(one.running) / (one.pods - podsAtFaults(one));

type Line = readonly [
  what: string,
  cell: (one: ScaleFigures, smallest: ScaleFigures) => string,
  goal?: string,
];

const LINES: readonly Line[] = [
  ['joining, until all are Ready', ({ join }) => seconds(join.wallMs)],
  ['CPU of three replicas for one join', ({ join, nodes }) => each(allMs(join), nodes)],
  ['idle leader, of a core', ({ idle }) => percent(leaderMs(idle), idle), '15 %'],
  ['busier idle follower', ({ idle }) => percent(Math.max(...idle.cpuMs.slice(1)), idle)],
  ['a dead host is NotReady, worst', (one) => seconds(Math.max(...one.deadNodeMs)), '5 s'],
  ['pods for the comparison of schedulers', (one) => count(scheduledOf(one))],
  [
    'created and bound a second, three replicas',
    (one) =>
      `${count((1000 * scheduledOf(one)) / one.scheduling.wallMs)} (${times(one.kubernetes.wallMs / one.scheduling.wallMs)})`,
    '2 x',
  ],
  ['the same, Kubernetes', (one) => count((1000 * scheduledOf(one)) / one.kubernetes.wallMs)],
  [
    'CPU of the leader for each',
    (one) =>
      `${each(leaderMs(one.scheduling), scheduledOf(one))} (${times(leaderMs(one.scheduling) / allMs(one.kubernetes))})`,
    '0.5 x',
  ],
  ["the same, Kubernetes' three servers", (one) => each(allMs(one.kubernetes), scheduledOf(one))],
  ['pods while nodes fail', (one) => count(podsAtFaults(one))],
  ['a lost zone is NotReady', ({ zone }) => `${seconds(zone.noticedMs)} (${zone.nodes} nodes)`],
  ['its pods are Ready elsewhere', ({ zone }) => seconds(zone.replacedMs)],
  ['after a power cut all nodes are Ready', ({ nodesBack }) => seconds(nodesBack.wallMs)],
  ['CPU of three replicas for each node', (one) => each(allMs(one.nodesBack), one.nodes)],
  ['and all pods are Ready', ({ podsBackMs }) => seconds(podsBackMs)],
  ['pods of Deployments at last', ({ pods }) => count(pods)],
  ['until the further ones are Running', ({ running }) => seconds(running.wallMs)],
  [
    'CPU of three replicas for each',
    (one, first) => `${each(podMs(one), 1)} (${times(podMs(one) / podMs(first))})`,
    '2 x',
  ],
  ['memory of the leader with them', (one) => `${count(one.leaderMib)} MiB`],
  ['memory of a real worker before', (one) => `${count(one.workerMib.before)} MiB`, '110 MiB'],
  ['with those pods on other nodes', (one) => `${count(one.workerMib.after)} MiB`, 'the same'],
  ['elections while nodes fail and pods start', ({ elections }) => count(elections), '0'],
  ['interrupted requests and watches of the client', (one) => count(one.interruptions), '0'],
];

/** A column for each size. */
export function scaleTable(sizes: readonly ScaleFigures[]): string {
  return tableOf(
    ['what', ...sizes.map(({ nodes }) => `${count(nodes)} nodes`), 'goal'],
    LINES.map(([what, cell, goal = 'none']) => [
      what,
      ...sizes.map((one) => cell(one, sizes[0] ?? one)),
      goal,
    ]),
  );
}
