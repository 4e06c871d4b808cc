/** The decision of the lease: case by case, and against the rule itself on random clusters. */

import t from 'tap';
import {
  type Claim,
  decideClaim,
  type Situation,
} from '../../../src/extension/disruption/decide-claim.ts';
import type { Hold } from '../../../src/extension/disruption/holds.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import {
  cutOff,
  type Differences,
  drained,
  paused,
  rebooted,
  situationWith,
  upgraded,
} from './situations.ts';

const own = (kind: Hold['holder']['kind']) => ({ kind, name: 'own' });
const BOTH = ['vote', 'copies'] as const;
/** All of node a. */
const CLAIMS = {
  install: { holder: own('Upgrade'), stops: ['vote'], care: 'routine' },
  reboot: { holder: own('RebootPolicy'), stops: BOTH, care: 'routine' },
  undo: { holder: own('Upgrade'), stops: ['vote'], care: 'repair' },
  cut: { holder: own('NodeChaos'), stops: BOTH, care: 'experiment' },
  forced: { holder: own('NodeChaos'), stops: BOTH, care: 'reckless' },
} as const;
const FIVE = { groups: [[...'abcde']] };
const data = (copies: string, inSync = copies) => ({
  volumes: [{ name: 'data', copies: [...copies], inSync: [...inSync] }],
});

/** The refusals of install, reboot, undo, cut and forced. */
const CASES: Record<string, readonly [Differences, string]> = {
  'all is well': [data('ab'), '- - - - -'],
  'it is the only voter': [{ voters: { groups: [['a']] } }, '- - - Quorum -'],
  'there are two voters': [{ voters: { groups: [[...'ab']] } }, '- - - Quorum -'],
  'the witness is down': [
    { voters: { groups: [['a', 'b', 'w']], down: ['w'] } },
    'VoterDown VoterDown Quorum Quorum -',
  ],
  'one of five is down': [{ voters: { ...FIVE, down: ['b'] } }, 'VoterDown VoterDown - - -'],
  'the voters change': [
    { voters: { groups: [[...'abc'], [...'abd']] } },
    'MembershipChanging MembershipChanging - - -',
  ],
  'the second group needs it': [
    { voters: { groups: [[...'abcde'], [...'abc']], down: ['b'] } },
    'VoterDown VoterDown Quorum Quorum -',
  ],
  'it has no vote': [
    { voters: { groups: [[...'bcd']], down: ['b'] } },
    'VoterDown VoterDown - - -',
  ],
  'it is drained': [{ holds: [drained('a')] }, 'NodeBusy NodeBusy NodeBusy NodeBusy NodeBusy'],
  'another is drained': [{ holds: [drained('b')] }, 'NodeBusy NodeBusy - - -'],
  'another is paused': [{ holds: [paused('b')] }, 'NodeBusy NodeBusy Quorum Quorum -'],
  'another is upgraded': [{ holds: [upgraded('b')] }, 'NodeBusy NodeBusy NodeBusy Quorum Quorum'],
  'one of five reboots': [
    { voters: FIVE, holds: [rebooted('b')] },
    'NodeBusy NodeBusy NodeBusy - -',
  ],
  'a worker does not return': [
    { holds: [rebooted('w')], unready: ['w'] },
    'NodeBusy NodeBusy - - -',
  ],
  'it does not get Ready after its reboot': [
    { holds: [rebooted('a')], unready: ['a'] },
    'NodeBusy NodeBusy - NodeBusy NodeBusy',
  ],
  'a voter is down by a holder that is gone': [
    { holds: [rebooted('b', { isOver: true })], voters: { down: ['b'] } },
    'VoterDown VoterDown Quorum Quorum -',
  ],
  'it has the last copy': [data('aw', 'a'), '- LastCopy - - -'],
  'its copy catches up': [data('aw', 'w'), '- LastCopy - - -'],
  'the node of the other copy has failed': [{ ...data('aw'), unready: ['w'] }, '- LastCopy - - -'],
  'the other copy is cut off': [
    { ...data('aw'), holds: [cutOff('w')] },
    'NodeBusy NodeBusy - LastCopy LastCopy',
  ],
  'and is out of date by that': [
    { ...data('aw', 'a'), holds: [cutOff('w')] },
    'NodeBusy NodeBusy - LastCopy LastCopy',
  ],
  'a third is in sync': [{ ...data('abw'), holds: [cutOff('w')] }, 'NodeBusy NodeBusy - - -'],
  'Skein restarts beside the other copy': [
    { ...data('aw'), holds: [upgraded('w')] },
    'NodeBusy NodeBusy NodeBusy - -',
  ],
};

t.test('lease: each kind of claim waits for what concerns it', async (t) => {
  for (const [name, [given, expected]] of Object.entries(CASES)) {
    const reasons = Object.values(CLAIMS).map(
      (claim) => decideClaim({ ...claim, nodes: ['a'] }, situationWith(given))?.reason ?? '-',
    );
    t.equal(reasons.join(' '), expected, name);
  }
});

t.test('lease: one holder may take all copies, and with consent all voters', async (t) => {
  t.equal(decideClaim({ ...CLAIMS.cut, nodes: ['a', 'w'] }, situationWith(data('aw'))), undefined);
  const holds = [cutOff('b', { holder: CLAIMS.forced.holder })];
  t.equal(
    decideClaim({ ...CLAIMS.forced, nodes: ['a'] }, situationWith({ ...data('ab'), holds })),
    undefined,
  );
});

t.test('lease: a refusal names the holder to wait for, and none is its own obstacle', async (t) => {
  const refusal = decideClaim(
    { ...CLAIMS.cut, nodes: ['a'] },
    situationWith({ holds: [rebooted('b')] }),
  );
  t.match(refusal, {
    node: 'b',
    message: /^1 of 3 voters \(b is rebooted by RebootPolicy other\)/,
  });
  const holds = [rebooted('a', { holder: CLAIMS.reboot.holder })];
  t.equal(decideClaim({ ...CLAIMS.reboot, nodes: ['a'] }, situationWith({ holds })), undefined);
});

/** What the cluster lacks once these claims have taken effect. */
function lossesOf(claims: readonly Claim[], { voters, volumes }: Situation): string[] {
  const keeps = (what: Hold['stops'][number]) => (node: string) =>
    !voters.down.includes(node) &&
    !claims.some(({ nodes, stops }) => stops.includes(what) && nodes.includes(node));
  return [
    ...voters.groups.flatMap((group) =>
      group.filter(keeps('vote')).length * 2 > group.length ? [] : group.join(''),
    ),
    ...volumes.flatMap(({ name, inSync }) => (inSync.some(keeps('copies')) ? [] : name)),
  ];
}

t.test('lease: no holders together cost what each alone would spare', async (t) => {
  const broken: number[] = [];
  let shared = 0;
  for (let seed = 1; seed <= 5000; seed++) {
    const random = seededRandom(seed);
    const some = (count: number) => [
      ...new Set(Array.from({ length: count }, () => random.pick([...'abcdefg']))),
    ];
    const groups = random
      .pick([['a'], ['ab'], ['abc'], ['abcde'], ['abc', 'abcde']])
      .map((one) => [...one]);
    const volumes = ['x', 'y'].map((name) => {
      const copies = some(random.pick([2, 2, 3]));
      return { name, copies, inSync: copies.filter(() => random.chance(0.9)) };
    });
    let situation = situationWith({
      voters: { groups, down: some(random.pick([0, 0, 1])) },
      volumes,
    });
    const granted: Claim[] = [];
    for (const name of 'pqrs') {
      const { holder, ...kind } = random.pick(Object.values(CLAIMS));
      const nodes = some(holder.kind === 'NodeChaos' ? random.pick([1, 1, 2]) : 1);
      const claim = { ...kind, holder: { ...holder, name }, nodes };
      if (decideClaim(claim, situation)) continue;
      granted.push(claim);
      situation = {
        ...situation,
        holds: [...situation.holds, ...nodes.map((node) => ({ ...claim, node }))],
      };
    }
    // Consent covers the quorum, also together with the experiments that were there before.
    const alone = granted.flatMap((claim, at) => {
      const before = granted.slice(0, at).filter(({ holder }) => holder.kind === 'NodeChaos');
      const consented = claim.care === 'reckless' ? [claim, ...before] : [claim];
      return [
        ...lossesOf([claim], situation),
        ...lossesOf(consented, { ...situation, volumes: [] }),
      ];
    });
    if (granted.length > 0 && lossesOf(granted, situation).some((loss) => !alone.includes(loss)))
      broken.push(seed);
    if (granted.length > 1) shared++;
  }
  t.same(broken, []);
  t.ok(shared > 2000, `${shared} clusters had several holders`);
});
