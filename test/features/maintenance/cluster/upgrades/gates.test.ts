/** Single rounds of an Upgrade, each of which differs from a healthy one in one fact. */

import t from 'tap';
import { BUNDLE_ANNOTATION } from '../../../../../src/contracts/manifests.ts';
import { decideUpgrade } from '../../../../../src/features/maintenance/cluster/upgrades/decide-upgrade.ts';
import {
  inOrder,
  obstacleToInstall,
  obstacleToUndo,
} from '../../../../../src/features/maintenance/cluster/upgrades/gates.ts';
import type {
  Answer,
  NodeView,
  Round,
} from '../../../../../src/features/maintenance/cluster/upgrades/round.ts';
import { stage } from '../../../../../src/features/maintenance/cluster/upgrades/staging.ts';
import {
  holdsLevel,
  PHASES,
  type Phase,
} from '../../../../../src/features/maintenance/kinds/phases.ts';
import type {
  NodeProgress,
  Upgrade,
  UpgradeSpec,
} from '../../../../../src/features/maintenance/kinds/upgrade.ts';
import type { Installation } from '../../../../../src/features/maintenance/protocol/installer.ts';
import { paused, rebooted, situationWith } from '../../../../extension/disruption/situations.ts';
import { packagesOf } from './fake-site.ts';

/** Differences from the turn of node a, of the voters a, b and c, to go from version 5 to 6. */
type Case = {
  readonly nodes?: Record<string, Partial<NodeView>>;
  readonly voters?: Partial<Round['voters']>;
  readonly holds?: Round['holds'];
  readonly spec?: Partial<UpgradeSpec>;
  readonly metadata?: object;
  readonly phase?: Phase;
  readonly state?: NodeProgress['state'];
  readonly others?: readonly Upgrade[];
  readonly answers?: readonly Answer[];
};
type Cases = Record<string, readonly [Case, string]>;

const REPORT = { version: '5', architecture: 'amd64', packages: [] };
const HEALTH = { incarnation: '1', faults: ['ingress'], unreadyPods: 1 };
const SPEC = {
  packages: packagesOf('6'),
  stableSeconds: 30,
  healthTimeoutSeconds: 300,
  soakSeconds: 600,
  allowDowngrade: false,
  undo: false,
};
const UNDO = { spec: { undo: true }, phase: 'Undoing' } as const;
const DELETED = { metadata: { deletionTimestamp: 'now' } };

function roundOf(given: Case): Round {
  const { phase = 'Upgrading', state = 'Installing', others = [], answers = [] } = given;
  const turn = { name: 'a', state, baseline: { time: '', ...HEALTH } };
  const status = { phase, version: '6', level: 4, nodes: [turn] };
  const metadata = { name: 'next', uid: 'id', ...given.metadata };
  const well = {
    isReplica: true,
    isReady: true,
    report: REPORT,
    health: HEALTH,
  };
  return {
    upgrade: { metadata, spec: { ...SPEC, ...given.spec }, status },
    nodes: Object.entries({ a: {}, b: {}, c: {}, ...given.nodes }).map(([name, node]) => ({
      name,
      ...well,
      ...node,
    })),
    ...situationWith({
      voters: { leader: 'c', ...given.voters },
      holds: given.holds ?? [],
      unready: Object.keys(given.nodes ?? {}).filter(
        (name) => given.nodes?.[name]?.isReady === false,
      ),
    }),
    memory: { answers, stable: { what: 'a 1', sinceMs: 0 } },
    status,
    others,
    witnesses: [],
    level: 4,
    keys: ['key'],
    nowMs: Date.parse('2027-01-04T02:30:00Z'),
    monotonicMs: 30_000,
  };
}

/** Node a has an installation in `phase`. */
function installed(
  phase: Installation['phase'],
  version: string,
  more: Partial<NodeView> = {},
): Case {
  const versions = { fromVersion: '5', toVersion: '6' };
  const installation = { id: 'id', phase, ...versions, message: '', canUndo: false };
  return { nodes: { a: { report: { ...REPORT, version, installation }, ...more } } };
}

function table(claim: string, outcomeOf: (round: Round) => string, cases: Cases): void {
  t.test(`upgrades: ${claim}`, async (t) => {
    for (const [name, [given, expected]] of Object.entries(cases))
      t.equal(outcomeOf(roundOf(given)), expected, name);
  });
}

/** The order for node a; without one, its reason or its state. */
function turnOf(round: Round): string {
  const { orders, status } = decideUpgrade(round);
  return orders[0]?.order.action ?? status.nodes[0]?.reason ?? status.nodes[0]?.state ?? '';
}

const installGate = (round: Round) => obstacleToInstall(round, 'a')?.reason ?? 'open';
table('an installation needs a whole cluster', installGate, {
  'all is well': [{}, 'open'],
  'within the window': [{ spec: { window: { start: '02:00', end: '03:00' } } }, 'open'],
  'before it': [{ spec: { window: { start: '03:00', end: '04:00' } } }, 'OutsideWindow'],
  'a node is not Ready': [{ nodes: { b: { isReady: false } } }, 'NodeUnavailable'],
  'its installer is silent': [{ nodes: { b: { report: undefined } } }, 'NodeUnavailable'],
  'it has not caught up': [{ nodes: { b: { health: undefined } } }, 'NodeUnavailable'],
  'a voter is down': [{ voters: { down: ['b'] } }, 'NodeUnavailable'],
  'an experiment holds a node': [{ holds: [paused('worker')] }, 'NodeBusy'],
  'the voters change': [{ voters: { groups: [[...'abc'], [...'abd']] } }, 'MembershipChanging'],
});

const undoGate = (round: Round) => obstacleToUndo(round, 'a')?.reason ?? 'open';
table('an undo waits only where that spares the quorum', undoGate, {
  'one of three is down': [{ voters: { down: ['b'] } }, 'NodeUnavailable'],
  'one of four': [{ voters: { groups: [[...'abcd']], down: ['b'] } }, 'NodeUnavailable'],
  'one of five': [{ voters: { groups: [[...'abcde']], down: ['b'] } }, 'open'],
  'one of five that become three': [
    { voters: { groups: [[...'abcde'], [...'abc']], down: ['b'] } },
    'NodeUnavailable',
  ],
  'the node itself is down': [{ voters: { groups: [[...'ab']], down: ['a'] } }, 'open'],
  'it is the only voter': [{ voters: { groups: [['a']] } }, 'open'],
  'a reboot begins': [{ holds: [rebooted('b')] }, 'NodeRebooting'],
  'a reboot does not end': [
    { holds: [rebooted('b', { stops: [] })], nodes: { b: { isReady: false } } },
    'open',
  ],
  'a voter shuts down': [
    { holds: [rebooted('b')], nodes: { b: { isReady: false } } },
    'NodeUnavailable',
  ],
  'an experiment is about to hit a voter': [{ holds: [paused('b')] }, 'NodeBusy'],
});

const released: Answer = {
  node: 'a',
  order: { action: 'release', id: 'id', digests: [] },
  report: REPORT,
};
const refused: Answer = {
  node: 'a',
  order: { action: 'install', id: 'id', digest: '', keys: [], level: 4, confirmSeconds: 330 },
  report: { ...REPORT, preparation: { phase: 'Failed', reason: 'DiskSpaceLow', message: '' } },
};
table('a turn that has not begun is withdrawn when a gate closes', turnOf, {
  'all is well': [{}, 'install'],
  'the node is silent, and may have begun': [{ nodes: { a: { report: undefined } } }, 'Installing'],
  'another node fails': [{ nodes: { b: { isReady: false } } }, 'release'],
  'an undo is asked for': [UNDO, 'release'],
  'the Upgrade is deleted': [DELETED, 'release'],
  'no package fits': [{ spec: { packages: [] } }, 'release'],
  'the checks of the node fail': [{ answers: [refused] }, 'release'],
  'the node has confirmed the withdrawal': [{ answers: [released] }, 'Pending'],
});

const trial = (more: Partial<NodeView> = {}) => installed('Trial', '6', more);
table('a node is confirmed only if it stays as well as it was', turnOf, {
  'it has only its old faults': [trial(), 'confirm'],
  'not for long enough': [{ ...trial(), spec: { stableSeconds: 31 } }, 'OnTrial'],
  'it has restarted': [trial({ health: { ...HEALTH, incarnation: '2' } }), 'OnTrial'],
  'it runs the old version': [installed('Trial', '5'), 'Unhealthy'],
  'it has not caught up': [trial({ health: undefined }), 'Unhealthy'],
  'it acknowledges no writes': [{ ...trial(), voters: { down: ['a'] } }, 'Unhealthy'],
  'it is not Ready': [trial({ isReady: false }), 'Unhealthy'],
  'it has a new fault': [trial({ health: { ...HEALTH, faults: ['dns'] } }), 'Unhealthy'],
  'one more pod is unready': [trial({ health: { ...HEALTH, unreadyPods: 2 } }), 'Unhealthy'],
  'an undo is asked for': [{ ...trial(), ...UNDO }, 'Undoing'],
});

const RETURNING = { ...UNDO, state: 'Undoing' } as const;
table('a node is undone only once its old version works', turnOf, {
  'it still installs': [{ ...RETURNING, ...installed('Installing', '5') }, 'undo'],
  'it is on trial': [{ ...RETURNING, ...trial() }, 'undo'],
  'another holder needs it': [{ ...RETURNING, ...trial(), holds: [paused('b')] }, 'Undoing'],
  'it has no way back': [{ ...RETURNING, ...installed('Confirmed', '6') }, 'Upgraded'],
  'it starts': [
    { ...RETURNING, ...installed('RolledBack', '5', { health: undefined }) },
    'Undoing',
  ],
  'it works': [{ ...RETURNING, ...installed('RolledBack', '5') }, 'Undone'],
  'it had failed': [{ ...UNDO, state: 'Failed' }, 'Failed'],
});

const reasonOf = (round: Round) => decideUpgrade(round).status.conditions?.[0]?.reason ?? '';
const SOAKING = { phase: 'Soaking', state: 'Upgraded' } as const;
const FINISHED = { ...SOAKING, spec: { soakSeconds: 0 } };
const ofBundle = (name: string) => ({ metadata: { annotations: { [BUNDLE_ANNOTATION]: name } } });
const beside = (other: Case) => ({ others: [roundOf(other).upgrade] });
table('a phase ends only with cause', reasonOf, {
  'another Upgrade changes nodes': [
    { phase: 'Pending', state: 'Pending', ...beside({}) },
    'AnotherUpgrade',
  ],
  '--finish overrides a sick node': [
    { ...FINISHED, nodes: { b: { isReady: false } } },
    'Completed',
  ],
  'a deleted Upgrade stands still': [{ ...FINISHED, ...DELETED }, 'Soaking'],
  'a silent node may have its way back': [
    { ...UNDO, state: 'Upgraded', nodes: { a: { report: undefined } } },
    'NodeUnavailable',
  ],
});

t.test(
  'upgrades: a waiting Upgrade replaces only one of its Bundle that has changed nothing',
  async (t) => {
    const next = beside({ phase: 'Pending', ...ofBundle('skein') });
    const isReplaced = (phase: Phase, bundle: string) =>
      reasonOf(roundOf({ phase, state: 'Pending', ...ofBundle(bundle), ...next })) === 'Superseded';
    t.ok(isReplaced('Staging', 'skein'));
    t.notOk(isReplaced('Staging', 'other'));
    t.notOk(isReplaced('Upgrading', 'skein'));
  },
);

t.test('upgrades: the nodes whose loss costs the least go first', async (t) => {
  const round = roundOf({
    nodes: { learner: {}, worker: { isReplica: false }, unready: { isReady: false } },
    voters: { leader: 'a', down: ['c'] },
  });
  const all = round.nodes.map(({ name }) => ({ name, state: 'Staged' }) as const);
  t.strictSame(
    inOrder(round, all).map(({ name }) => name),
    ['c', 'unready', 'worker', 'learner', 'b', 'a'],
  );
});

t.test('upgrades: the feature level is held while a node may return', async (t) => {
  const holding = PHASES.filter((phase) => holdsLevel({ status: { phase } }));
  t.strictSame(holding, ['Upgrading', 'Soaking', 'Failed', 'Undoing']);
});

/** Node a has verified a package of `version`. */
function verified(version: string): Case {
  const report = { ...REPORT, preparation: { phase: 'Ready', facts: { version } } };
  return { answers: [{ node: 'a', order: { action: 'prepare' }, report } as unknown as Answer] };
}

function stagingOf(round: Round): string {
  const { version: _, ...status } = round.status;
  const [node] = stage({ ...round, status }).status.nodes;
  return node?.reason ?? node?.state ?? '';
}

table('only a replica tells the version, and an older one needs consent', stagingOf, {
  'a replica': [verified('6'), 'Staged'],
  'a worker': [{ ...verified('6'), nodes: { a: { isReplica: false } } }, 'Pending'],
  older: [verified('4'), 'Downgrade'],
  'with consent': [{ ...verified('4'), spec: { allowDowngrade: true } }, 'Staged'],
});

t.test('upgrades: a wait for an experiment becomes a fault after a minute', async (t) => {
  t.match(obstacleToInstall(roundOf({ holds: [paused('b')] }), 'a'), {
    remedy: /delete/,
    patienceMs: 60_000,
  });
});

t.test('upgrades: an undo that is held back names the holder', async (t) => {
  const { status } = decideUpgrade(roundOf({ ...RETURNING, ...trial(), holds: [paused('b')] }));
  t.match(status.conditions, [{ message: /^a returns to .*b is hit by NodeChaos other/ }]);
});
