import t from 'tap';
import { decideVolume } from '../../../../../src/features/volumes/cluster/replicated/decide-volume.ts';
import type {
  NodeFacts,
  PodFacts,
  VolumeFacts,
} from '../../../../../src/features/volumes/cluster/replicated/facts.ts';
import { transition } from '../../../../../src/features/volumes/kinds/transitions.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import type {
  Copy,
  VolumeStatus,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import {
  describeCopies,
  FILE_SYSTEM_FAILED,
  volumeHealth,
} from '../../../../../src/resources/storage/replicated/summary.ts';

/** Differences from a volume that is in sync on a and b, and open on a for the pod `db`. */
type Case = Partial<Omit<VolumeFacts, 'spec' | 'nodes' | 'status' | 'pods'>> & {
  readonly sizeBytes?: number;
  readonly source?: string;
  readonly nodes?: Record<string, Partial<NodeFacts> | undefined>;
  readonly copies?: Record<string, Partial<Copy> | undefined>;
  readonly status?: Partial<VolumeStatus>;
  readonly pods?: readonly Partial<PodFacts>[];
};

const SIZE = 2 ** 30;
const HOUR_MS = 3_600_000;
const NOW_MS = Date.UTC(2030, 0);
const ago = (seconds: number) => new Date(NOW_MS - seconds * 1000).toISOString();
const dead = (seconds: number) => ({ state: 'unreachable', stateMs: seconds * 1000 }) as const;
const gone = (seconds: number) => ({ ...dead(seconds), isClearlyGone: true });
const open = (node: string, isClosing = false) => ({
  primary: { node, key: 'k', isMounted: true, isClosing },
});
const CLOSED = { primary: undefined, isDirty: false };
const STALE = { state: 'OutOfDate' } as const;
const BROKEN = { ...STALE, failedAt: ago(1) };
const ALONE = { c: undefined, d: undefined };
const METERED = { isMetered: true };
const LONE_COPY = { copies: { b: undefined } };
const UNOPENED = { status: { primary: { node: 'a' } }, copies: { a: { warning: 'no FUSE' } } };
const LARGE = { sizeBytes: 500 * SIZE, unchangedMs: HOUR_MS };
const RELAPSED = { retries: 1, failedAt: ago(900) };
const UNMOUNTABLE = { failedAt: ago(15), failure: 'cannot mount', retries: 3 };
const READ_ONLY = { failedAt: ago(9000), failure: FILE_SYSTEM_FAILED };
const UNFINISHED = { ...LONE_COPY, nodes: { a: dead(10) }, status: { isProvisioned: false } };
const WEEK_S = 7 * 24 * 3600;
const scrubbed = (seconds: number, differingBytes = 0) => ({
  generations: { fromEpoch: 0, branches: [] },
  scrub: { last: { at: ago(seconds), nodes: ['a', 'b'], differingBytes } },
});
const REQUESTED = { ...scrubbed(0), scrub: { requestedAt: ago(WEEK_S) } };

function factsOf(given: Case): VolumeFacts {
  const { sizeBytes = SIZE, source, nodes, copies, status, pods = [{}], ...rest } = given;
  const present = <T>(all: Record<string, T | undefined>) =>
    Object.entries(all).filter((entry): entry is [string, T] => entry[1] !== undefined);
  const owner = {
    kind: 'PersistentVolumeClaim',
    namespace: 'default',
    name: 'data',
    uid: 'u',
  } as const;
  return {
    spec: {
      sizeBytes,
      fsType: 'xfs',
      rebuildBytesPerSecond: SIZE,
      replaceAfterSeconds: 600,
      ...(source && { source }),
      owner,
    },
    status: {
      cluster: 'here',
      epoch: 9,
      seededAt: ago(9000),
      isProvisioned: true,
      isDirty: true,
      deviceBytes: sizeBytes,
      fileSystemBytes: sizeBytes,
      ...open('a'),
      copies: present<Partial<Copy>>({ a: {}, b: {}, ...copies }).map(([node, copy], link) => ({
        node,
        link,
        state: 'InSync',
        since: ago(9000),
        diskId: node,
        ...copy,
      })),
      ...status,
    },
    nodes: new Map(
      present<Partial<NodeFacts>>({ a: {}, b: {}, c: {}, d: {}, ...nodes }).map(([name, node]) => [
        name,
        { name, state: 'ready', stateMs: HOUR_MS, freeBytes: sizeBytes, ...node },
      ]),
    ),
    pods: pods.map((pod) => ({ name: 'db', node: 'a', ageMs: HOUR_MS, ...pod })),
    cluster: 'here',
    nowMs: NOW_MS,
    leadingMs: HOUR_MS,
    unchangedMs: 0,
    idleMs: 0,
    ...rest,
  };
}

function outcomeOf(given: Case): string {
  const { action, obstacles, againMs } = decideVolume(factsOf(given));
  if (action?.kind === 'write') return Object.values(action.change).join(' ');
  if (action?.kind === 'delete-pods') return action.force ? 'force-delete' : 'delete';
  return (
    action?.kind ??
    obstacles[0]?.reason ??
    (againMs === Infinity ? 'rest' : `wait ${Math.ceil(againMs / 1000)}`)
  );
}

const CASES: Record<string, readonly [Case, string]> = {
  'a healthy volume needs no timer': [{}, 'rest'],
  'below feature level 5': [{ hasIntegrityLevel: false }, 'wait 30'],
  'at feature level 5': [{ hasIntegrityLevel: true }, 'track-generations'],
  'a scrub is not due': [{ status: scrubbed(WEEK_S - 9) }, 'wait 9'],
  'a scrub is due': [{ status: scrubbed(WEEK_S) }, 'request-scrub'],
  'a scrub opens a volume at rest': [
    { status: { ...REQUESTED, ...CLOSED }, pods: [] },
    'promote a',
  ],
  'a difference waits for an operator': [{ status: scrubbed(WEEK_S, 1) }, 'rest'],
  'an equal copy is replaced': [{ status: scrubbed(1), copies: { b: BROKEN, c: {} } }, 'remove b'],
  'one that differs is kept': [{ status: scrubbed(1, 1), copies: { b: BROKEN, c: {} } }, 'rest'],
  'a copy whose file system failed is repaired soon': [
    { nodes: ALONE, copies: { b: { ...STALE, failedAt: ago(15), failure: FILE_SYSTEM_FAILED } } },
    'retry b',
  ],
  'so is one that could not be mounted, however often': [
    { nodes: ALONE, copies: { b: { ...STALE, ...UNMOUNTABLE } } },
    'retry b',
  ],
  'but ever later while the pod may come back to it': [
    { nodes: ALONE, copies: { b: { ...STALE, ...UNMOUNTABLE } }, pods: [{ node: undefined }] },
    'CopyNotPlaced',
  ],
  'a volume without pods is opened for that repair': [
    { nodes: ALONE, copies: { a: UNMOUNTABLE }, status: { primary: { node: 'a' } }, pods: [] },
    'promote b',
  ],
  'a file system that keeps failing does not count as sound': [
    { nodes: ALONE, copies: { a: READ_ONLY, b: STALE }, unchangedMs: 119_000 },
    'CopyNotPlaced',
  ],
  'one that stays mounted does': [
    { nodes: ALONE, copies: { a: { ...READ_ONLY, retries: 3 }, b: STALE }, unchangedMs: 120_000 },
    'retry a',
  ],
  'a short silence': [{ nodes: { a: dead(7) } }, 'wait 3'],
  'a dead primary': [{ nodes: { a: dead(10) } }, 'promote b'],
  'a primary that is clearly gone': [{ nodes: { a: gone(0) } }, 'promote b'],
  'the other node has gone quiet too': [
    { nodes: { a: gone(0), b: { isSuspect: true } } },
    'wait 1',
  ],
  'the other node returns first from a shared fault': [
    { nodes: { a: gone(60), b: { stateMs: 1000 } } },
    'wait 9',
  ],
  'the leader has died with the primary': [{ nodes: { a: gone(0) }, leadingMs: 2600 }, 'promote b'],
  'an earlier leader declared the loss': [{ nodes: { a: gone(2) }, leadingMs: 1000 }, 'wait 3'],
  'a removed primary': [{ nodes: { a: undefined } }, 'promote b'],
  'just after an election': [{ nodes: { a: dead(900) }, leadingMs: 1000 }, 'wait 3'],
  'in doubt': [{ nodes: { a: dead(900) }, cluster: 'restored' }, 'VolumeInDoubt'],
  'only a stale copy is left': [
    { nodes: { a: undefined }, copies: { b: STALE } },
    'VolumeUnavailable',
  ],
  'a toleration for ever': [
    { nodes: { a: dead(99) }, pods: [{ toleratesMs: Infinity }] },
    'FailOverHeld',
  ],
  'a deletion overrides it': [
    { nodes: { a: dead(99) }, pods: [{ toleratesMs: Infinity, isTerminating: true }] },
    'promote b',
  ],
  'a restart of Skein': [
    { nodes: { a: { state: 'skein-down', stateMs: 11_000 } }, pods: [{ isTerminating: true }] },
    'wait 4',
  ],
  'the promoted node dies unopened': [
    { nodes: { b: dead(10) }, status: { primary: { node: 'b' } } },
    'promote a',
  ],
  'a dirty volume is opened to fence': [
    { nodes: { a: dead(10) }, status: { primary: undefined } },
    'promote b',
  ],
  'a closed volume waits for its pod': [{ nodes: { a: dead(4) }, status: CLOSED }, 'wait 6'],
  'a pod that never got the volume': [
    { nodes: { c: dead(10) }, pods: [{ node: 'c' }] },
    'force-delete',
  ],
  'a pod made for a dead node': [
    { nodes: { c: dead(60) }, pods: [{ node: 'c', ageMs: 0 }] },
    'FailOverHeld',
  ],
  'the old node returns too late': [
    { copies: { a: STALE }, status: open('b'), pods: [{ hasStarted: true }] },
    'delete',
  ],
  'the last copy serves after an error': [
    { copies: { a: { failedAt: ago(1) }, b: STALE }, status: CLOSED },
    'promote a',
  ],
  'a terminating pod keeps the volume': [
    { pods: [{ isTerminating: true }, { node: 'b' }] },
    'rest',
  ],
  'the pod has moved': [{ pods: [{ node: 'b' }] }, 'release'],
  'a close takes its time': [{ pods: [{ node: 'b' }], status: open('a', true) }, 'wait 60'],
  'a close hangs': [
    { pods: [{ node: 'b' }], status: open('a', true), unchangedMs: 60_000 },
    'promote b',
  ],
  'the next pod may come': [{ pods: [], idleMs: 4000 }, 'wait 6'],
  'a node shuts down': [{ pods: [], nodes: { a: { state: 'not-ready', stateMs: 0 } } }, 'release'],
  'an idle copy has lost its file': [
    { pods: [], status: CLOSED, copies: { a: { problem: 'gone' } } },
    'promote b',
  ],
  'a file system grows only offline': [
    {
      pods: [],
      status: { fileSystemBytes: 1 },
      copies: { a: { warning: 'no' } },
      unchangedMs: 15_000,
    },
    'release',
  ],
  'the name of a removed node inherits no copy': [
    { nodes: { ...ALONE, b: undefined }, copies: { b: STALE } },
    'remove b',
  ],
  'nor one of an idle volume': [
    { nodes: { ...ALONE, b: undefined }, pods: [], status: CLOSED },
    'promote a',
  ],
  'a copy may return': [{ nodes: { b: dead(500) }, copies: { b: STALE } }, 'wait 100'],
  'a copy stays away': [{ nodes: { b: dead(600) }, copies: { b: STALE } }, 'add c'],
  'a catch-up stands still': [{ copies: { b: STALE }, unchangedMs: 600_000 }, 'add c'],
  'large copies are read first': [{ ...LARGE, copies: { b: STALE } }, 'wait 98865'],
  'a receiver that cannot start reads nothing': [
    { ...LARGE, copies: { b: { ...STALE, warning: 'no' } } },
    'add c',
  ],
  'catch-ups share a disk': [
    { copies: { b: STALE }, nodes: { b: { rebuilds: 9 } }, unchangedMs: 600_000 },
    'wait 2049',
  ],
  'the replacement is as slow': [{ copies: { b: STALE, c: STALE }, unchangedMs: HOUR_MS }, 'rest'],
  'a primary may yet open': [{ ...UNOPENED, unchangedMs: 5000 }, 'wait 10'],
  'a primary cannot open': [{ ...UNOPENED, unchangedMs: 15_000 }, 'reject a'],
  'no other copy could': [
    { ...UNOPENED, nodes: { b: dead(100) }, unchangedMs: 15_000 },
    'wait 500',
  ],
  'a second failure waits an hour': [
    { nodes: ALONE, copies: { b: { ...STALE, ...RELAPSED } } },
    'CopyNotPlaced',
  ],
  'unless its node has restarted': [
    { nodes: { ...ALONE, b: { stateMs: 1000 } }, copies: { b: { ...STALE, ...RELAPSED } } },
    'retry b',
  ],
  'or the volume is down without it': [
    { nodes: { a: dead(99) }, copies: { b: RELAPSED } },
    'retry b',
  ],
  'the old copy outlasts the rebuild': [
    { nodes: { b: dead(700) }, copies: { b: STALE, c: STALE } },
    'wait 600',
  ],
  'the old copy is back first': [{ copies: { c: STALE } }, 'remove c'],
  'the replacement fails too': [{ copies: { b: BROKEN, c: BROKEN } }, 'remove b'],
  'no node for a failed copy': [{ nodes: ALONE, copies: { b: BROKEN } }, 'CopyNotPlaced'],
  'ten minutes later': [
    { nodes: ALONE, copies: { b: { ...STALE, failedAt: ago(600) } } },
    'retry b',
  ],
  'with a clock ahead': [
    { nodes: ALONE, copies: { b: { ...STALE, failedAt: ago(-9000) } }, unchangedMs: 600_000 },
    'retry b',
  ],
  'most free space': [{ ...LONE_COPY, nodes: { d: { freeBytes: 2 * SIZE } } }, 'add d'],
  'another zone before space': [
    { ...LONE_COPY, nodes: { c: { zone: 'z' }, d: { freeBytes: 2 * SIZE } } },
    'add c',
  ],
  'the pod before the zone': [
    { ...LONE_COPY, nodes: { b: { zone: 'z', repelsPod: true } } },
    'add c',
  ],
  'an unmetered link before the zone': [
    { ...LONE_COPY, nodes: { b: { ...METERED, zone: 'z' } } },
    'add c',
  ],
  'a metered link before a single copy': [
    { ...LONE_COPY, nodes: { ...ALONE, b: METERED } },
    'add b',
  ],
  'a copy leaves a metered node': [{ nodes: { b: METERED, c: METERED } }, 'add d'],
  'it stays while the new one catches up': [
    { nodes: { b: METERED, d: undefined }, copies: { c: STALE } },
    'wait 600',
  ],
  'and goes afterwards': [{ nodes: { b: METERED, d: undefined }, copies: { c: {} } }, 'remove b'],
  'it does not move to another metered node': [
    { nodes: { b: METERED, c: METERED, d: undefined } },
    'rest',
  ],
  "nor over the metered link of its pod's node": [{ nodes: { a: METERED, b: METERED } }, 'rest'],
  'nor without a pod': [{ nodes: { b: METERED }, pods: [], status: CLOSED }, 'rest'],
  'no unfit node': [
    {
      ...LONE_COPY,
      nodes: { b: { isUntrusted: true }, c: { isCordoned: true }, d: { isExcluded: true } },
    },
    'CopyNotPlaced',
  ],
  'an untrusted worker with the pod': [
    { nodes: { c: { isUntrusted: true } }, pods: [{ node: 'c' }] },
    'add c',
  ],
  'a new volume starts over': [{ ...UNFINISHED, mayStartOver: true }, 'start-over'],
  'a snapshot does not': [UNFINISHED, 'VolumeUnavailable'],
  'nor does a provisioned volume': [
    { ...UNFINISHED, nodes: { a: undefined }, status: {}, mayStartOver: true },
    'VolumeUnavailable',
  ],
};

const STARTED = { pods: [{ hasStarted: true }] };
const TAKEN_OVER = { nodes: { a: dead(99) }, copies: { a: STALE }, status: open('b') };
const FAILED_OVER = { ...TAKEN_OVER, nodes: {}, copies: { a: { failedAt: ago(1) } } };
const NEW = { ...LONE_COPY, status: { isProvisioned: false }, mayStartOver: true };
const NEW_UNOPENED = {
  ...NEW,
  copies: { ...UNOPENED.copies, b: undefined },
  status: { ...NEW.status, ...UNOPENED.status },
  unchangedMs: 15_000,
};

const PROMOTIONS: typeof CASES = {
  'nobody needs the volume': [{ nodes: { a: dead(10) }, pods: [] }, 'wait 10'],
  'a backup does': [{ nodes: { a: dead(10) }, pods: [], isHeld: true }, 'promote b'],
  'an unscheduled pod does': [{ nodes: { a: dead(10) }, pods: [{ node: undefined }] }, 'promote b'],
  'the pod is held': [{ nodes: { a: dead(99) }, pods: [{ heldBy: 'a lease' }] }, 'FailOverHeld'],
  'only Skein is down': [
    { nodes: { a: { state: 'skein-down', stateMs: 99_000 } } },
    'FailOverHeld',
  ],
  'the primary is not ready, but answers': [
    { nodes: { a: { state: 'not-ready', stateMs: 99_000 } } },
    'wait 501',
  ],
  'a young pod has run there': [
    { nodes: { a: dead(60) }, pods: [{ ageMs: 0, hasStarted: true }] },
    'promote b',
  ],
  'an open volume is quiet': [{ pods: [], isHeld: true, unchangedMs: HOUR_MS }, 'rest'],
  'a close waits for a pod': [{ status: open('a', true), unchangedMs: HOUR_MS }, 'rest'],
  'a primary is slow to open, without an error': [{ ...UNOPENED, copies: {} }, 'rest'],
  'both copies were rejected': [
    {
      ...UNOPENED,
      copies: { a: { warning: 'no', failedAt: ago(1) }, b: { failedAt: ago(1) } },
      unchangedMs: 15_000,
    },
    'add c',
  ],
  'a closed volume, whose pod is on a ready node': [{ status: CLOSED }, 'promote a'],
  'on a node that is not ready': [
    { status: CLOSED, nodes: { a: { state: 'not-ready', stateMs: 99_000 } } },
    'wait 501',
  ],
  'a backup does not wait for that pod': [
    { status: CLOSED, nodes: { a: dead(4) }, isHeld: true },
    'promote b',
  ],
};

const POD_DELETIONS: typeof CASES = {
  'another node has opened the volume': [TAKEN_OVER, 'force-delete'],
  'it has not opened it yet': [{ ...TAKEN_OVER, status: { primary: { node: 'b' } } }, 'wait 501'],
  'but it was closed in order': [
    { ...TAKEN_OVER, status: { primary: { node: 'b' }, isDirty: false } },
    'force-delete',
  ],
  'the pod may write to another volume': [
    { ...TAKEN_OVER, pods: [{ writesElsewhere: true }] },
    'wait 501',
  ],
  'its copy has failed': [{ ...FAILED_OVER, ...STARTED }, 'delete'],
  'it is terminating already': [
    { ...FAILED_OVER, pods: [{ hasStarted: true, isTerminating: true }] },
    'add c',
  ],
  'it has just been made': [{ ...FAILED_OVER, pods: [{ ageMs: 0 }] }, 'add c'],
  'its copy only has to catch up': [{ ...TAKEN_OVER, nodes: {} }, 'wait 600'],
  'its failed copy is as good as any': [
    {
      ...STARTED,
      status: open('b', true),
      copies: { a: { failedAt: ago(1) }, b: { failedAt: ago(1) } },
    },
    'add c',
  ],
};

const REMOVALS: typeof CASES = {
  'a copy in sync makes no room for another': [
    { nodes: { b: dead(700), c: dead(700) }, copies: { c: STALE } },
    'remove c',
  ],
  'nor does the one that a pod waits for': [
    { copies: { b: BROKEN, c: BROKEN }, pods: [{ node: 'b', ageMs: 0 }] },
    'remove c',
  ],
  'nor a good one, while a kept one is not': [
    { nodes: { b: dead(5), c: { isCordoned: true } }, copies: { c: {} }, pods: [{ node: 'd' }] },
    'wait 595',
  ],
  'a problem may pass': [
    { copies: { b: { ...STALE, problem: 'gone', since: ago(5) } } },
    'wait 10',
  ],
  'a warning of a copy with a file': [{ copies: { b: { ...STALE, warning: 'no' } } }, 'wait 600'],
  'of one without': [{ copies: { b: { ...STALE, warning: 'no', diskId: undefined } } }, 'add c'],
  'no catch-up stalls before the mount': [
    { ...UNOPENED, copies: { b: STALE }, unchangedMs: HOUR_MS },
    'rest',
  ],
  'a cordoned node': [{ nodes: { b: { isCordoned: true } } }, 'add c'],
  'one that only reboots': [{ nodes: { b: { isCordoned: true, isRebooting: true } } }, 'rest'],
  'an excluded node': [{ nodes: { b: { isExcluded: true } } }, 'add c'],
  'one with the pod': [{ nodes: { a: { isExcluded: true } } }, 'rest'],
  'one during provisioning': [{ nodes: { b: { isExcluded: true } }, status: NEW.status }, 'rest'],
  'a new volume without a copy': [
    { ...NEW, status: { ...NEW.status, ...CLOSED, copies: [], seededAt: undefined } },
    'add a',
  ],
  'with a sound one': [NEW, 'add b'],
  'with one that does not open': [NEW_UNOPENED, 'start-over'],
  'and too few other nodes': [{ ...NEW_UNOPENED, nodes: ALONE }, 'add b'],
  'a clone would fail in the same way': [{ ...NEW_UNOPENED, source: 'other' }, 'add b'],
  'unless its node is lost': [{ ...NEW, source: 'other', nodes: { a: dead(10) } }, 'start-over'],
  'of two on removed nodes, the one in sync stays': [
    { nodes: { ...ALONE, b: undefined }, copies: { c: STALE } },
    'remove c',
  ],
};

for (const [claim, cases] of Object.entries({
  'each situation has its action': CASES,
  'a copy is promoted only when it is needed and the pods are given up': PROMOTIONS,
  'a pod is deleted only when its node can no longer write': POD_DELETIONS,
  'a copy or a new volume is given up only with cause': REMOVALS,
})) {
  t.test(`replicated volumes: ${claim}`, async (t) => {
    for (const [name, [given, expected]] of Object.entries(cases))
      t.equal(outcomeOf(given), expected, name);
  });
}

t.test(
  'replicated volumes: from any state, the transitions are allowed and come to rest',
  async (t) => {
    const random = seededRandom(1);
    const any = <T>(...all: T[]): T => all[random.int(0, all.length - 1)] as T;
    const node = () =>
      any<Partial<NodeFacts> | undefined>(
        {},
        {},
        {},
        { isCordoned: true },
        { zone: 'z' },
        { state: 'not-ready' },
        dead(1),
        dead(20),
        dead(700),
        undefined,
      );
    const inSync = () =>
      any<Partial<Copy>>({}, {}, { problem: 'gone' }, { failedAt: ago(1) }, { warning: 'no' });
    const copy = () => any(inSync(), inSync(), STALE, BROKEN, undefined);
    const pod = () => ({
      node: any('a', 'b', 'c', 'd', undefined),
      isTerminating: any(true, false),
    });
    const comesToRest = (facts: VolumeFacts, stepsLeft: number): boolean => {
      const { action } = decideVolume(facts);
      if (action?.kind !== 'write') return true;
      const status = transition(facts.status, action.change, { cluster: 'here', now: ago(0) });
      return (
        !!status &&
        stepsLeft > 0 &&
        comesToRest({ ...facts, status, unchangedMs: 0 }, stepsLeft - 1)
      );
    };
    const cases = Array.from(
      { length: 10_000 },
      (): Case => ({
        nodes: { a: node(), b: node(), c: node(), d: node(), e: node() },
        copies: { a: inSync(), b: copy(), c: copy() },
        status: any<Partial<VolumeStatus>>(
          open('a'),
          open('a', true),
          { primary: { node: 'a' } },
          CLOSED,
        ),
        pods: any([], [pod()], [pod(), pod()]),
        wantedNode: any(undefined, undefined, 'd'),
        idleMs: any(0, HOUR_MS),
        unchangedMs: any(0, HOUR_MS),
      }),
    );
    t.equal(JSON.stringify(cases.find((given) => !comesToRest(factsOf(given), 10))), undefined);
  },
);

t.test('replicated volumes: the summary names the health and each copy', async (t) => {
  const summaryOf = (given: Case, down?: string) => {
    const { status, cluster } = factsOf(given);
    const context = { cluster, isNodeUp: (node: string) => node !== down };
    return `${volumeHealth(status, context)} ${describeCopies(status, context)}`;
  };
  t.equal(summaryOf({}), 'Healthy a:Primary,b:InSync');
  t.equal(summaryOf({ copies: { b: { problem: 'gone' } } }), 'Degraded a:Primary,b:Failed');
  t.equal(summaryOf({ copies: { b: STALE } }, 'a'), 'Unavailable a:Unreachable,b:OutOfDate');
  t.equal(summaryOf({ cluster: 'restored' }), 'InDoubt a:InDoubt,b:InDoubt');
});
