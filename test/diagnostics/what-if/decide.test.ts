/** The pure decisions of a forecast, as tables. */

import t from 'tap';
import {
  type DepartureFacts,
  decideDeparture,
} from '../../../src/diagnostics/what-if/decide-departure.ts';
import { decideImages, type ImageOffer } from '../../../src/diagnostics/what-if/decide-images.ts';
import { decideOutage, shortestOfEach } from '../../../src/diagnostics/what-if/decide-outages.ts';
import { decideQuorum, type Voting } from '../../../src/diagnostics/what-if/decide-quorum.ts';
import { type Fate, staysDown, type Wait } from '../../../src/diagnostics/what-if/types.ts';
import { pod } from '../../agents/cluster/support.ts';

const moves = (
  reason: 'StandIn' | 'VolumeFailOver' | 'FencingLease',
  afterMs = 0,
): Extract<Fate, { kind: 'moves' }> => ({
  kind: 'moves',
  wait: { reason } satisfies Wait,
  afterMs,
  node: 'b',
});

t.test('what-if: the quorum needs a majority of the voters that are there now', async (t) => {
  /** `a`: voter, `a?`: learner, `a+`: worker, `a!`: away, `w`: witness, `w~`: with a fault. */
  const cluster = (text: string): Voting => {
    const all = text.split(' ').map(([node, mark]) => ({
      node,
      role: { '?': 'learner', '+': 'worker' }[mark ?? ''] ?? 'voter',
      voter: mark !== '?',
      connected: mark !== '!',
      ...(mark === '~' && { fault: 'has no link to b' }),
    }));
    const { true: witnesses, false: members } = Object.groupBy(all, (one) => `${one.node === 'w'}`);
    return { role: 'leader', members, witnesses } as never;
  };
  for (const [text, machine, reason] of [
    ['a', 'a', 'OnlyMachine'],
    ['a b?', 'a', 'NoWitness'],
    ['a b?', 'b', undefined],
    ['a b+', 'a', 'TooFewVoters'],
    ['a b? w?', 'a', 'TooFewVoters'],
    ['a b w', 'a', undefined],
    ['a b w', 'w', undefined],
    ['a b w!', 'a', 'VotersAway'],
    ['a b w~', 'a', 'VotersAway'],
    ['a b w~', 'w', undefined],
    ['a b! w', 'w', 'VotersAway'],
    ['a b c', 'a', undefined],
    ['a b c! d?', 'a', 'VotersAway'],
    ['a b c! d?', 'd', undefined],
    ['a b c d e!', 'a', undefined],
    ['a b c d! e!', 'a', 'VotersAway'],
  ] as const) {
    t.equal(decideQuorum(cluster(text), machine)?.reason, reason, `${text} without ${machine}`);
  }
});

t.test('what-if: a pod is replaced by the first rule that applies to it', async (t) => {
  const plain: DepartureFacts = {
    obstacle: undefined,
    noStandIn: 'recreate',
    toleratedSeconds: 300,
    isEvictionHeld: false,
    mustEndFirst: false,
    leaseMs: undefined,
    failOverMs: undefined,
  };
  const rows: readonly (readonly [Partial<DepartureFacts>, string])[] = [
    [{}, 'Toleration 300000 300000'],
    [{ noStandIn: undefined }, 'StandIn 0 300000'],
    [{ noStandIn: undefined, isEvictionHeld: true }, 'StandIn 0 Infinity'],
    [{ isEvictionHeld: true }, 'EvictionHeld Infinity'],
    [{ toleratedSeconds: undefined, failOverMs: 0 }, 'ToleratesLoss Infinity'],
    [{ mustEndFirst: true }, 'NeedsFencing Infinity'],
    [{ mustEndFirst: true, isEvictionHeld: true, leaseMs: 9 }, 'FencingLease 9 9'],
    [{ mustEndFirst: true, isEvictionHeld: true, failOverMs: 0 }, 'VolumeFailOver 0 0'],
    [{ mustEndFirst: true, leaseMs: 9, failOverMs: 0 }, 'FencingLease 9 9'],
    [{ noStandIn: undefined, obstacle: { reason: 'JobFails' } }, 'JobFails 300000'],
  ];
  for (const [facts, expected] of rows) {
    const one = decideDeparture({ ...plain, ...facts });
    const start =
      one.kind === 'replaced' ? `${one.wait.reason} ${one.createdMs}` : one.obstacle.reason;
    t.equal(`${start} ${one.deletedMs}`, expected, JSON.stringify(facts));
  }
});

t.test('what-if: an image must come from a registry or from a surviving replica', async (t) => {
  const loaded = (...nodes: string[]) => nodes.map((node) => ({ node, isHandmade: true }));
  const spare = { node: 'b', isSpare: true };
  type Row = { offers?: ImageOffer[]; imageID?: string; policy?: string; isListed?: boolean };
  const rows: readonly (readonly [Row, string])[] = [
    [{ offers: loaded('a') }, 'ImageMissing'],
    [{ offers: loaded('a'), imageID: 'app@sha256:1' }, 'ImageMissing'],
    [{ offers: loaded('a'), isListed: true }, 'present'],
    [{ offers: loaded('a', 'b') }, 'present'],
    [{ offers: loaded('a', 'c') }, 'fetches app:1'],
    [{ offers: loaded('a', 'c'), policy: 'Never' }, 'ImageNeverPulled'],
    [{ offers: loaded('a', 'b'), policy: 'Never' }, 'present'],
    [{ offers: [{ node: 'a', isHandmade: false }] }, 'fetches app:1'],
    [
      { offers: [{ ...spare, isHandmade: false }], policy: 'Never', isListed: true },
      'ImageWithheld',
    ],
    [{ offers: [{ ...spare, isHandmade: false }] }, 'present'],
    [{ offers: [{ ...spare, isHandmade: true }], policy: 'Never' }, 'present'],
    [{ offers: [{ node: 'b', isHandmade: false }], policy: 'Never' }, 'present'],
    [{ policy: 'Never', isListed: true }, 'present'],
    [{ imageID: 'docker://sha256:1' }, 'ImageMissing'],
    [{ imageID: 'docker-pullable://app@sha256:1' }, 'fetches app:1'],
  ];
  for (const [row, expected] of rows) {
    const { offers = [], imageID = '', policy = 'IfNotPresent', isListed = false } = row;
    const containers = [{ name: 'main', image: 'app:1', imagePullPolicy: policy }];
    const status = { containerStatuses: [{ name: 'main', imageID }] } as never;
    const fate = decideImages({ ...pod('web', { containers }), status }, moves('StandIn'), {
      machine: 'a',
      offers: new Map([['app:1', offers]]),
      isListed: (node, image) => isListed && node === 'b' && image === 'docker.io/library/app:1',
    });
    const whenMoving =
      fate.kind === 'moves' && (fate.images ? `fetches ${fate.images}` : 'present');
    t.equal(
      fate.kind === 'moves' ? whenMoving : fate.obstacle.reason,
      expected,
      JSON.stringify(row),
    );
  }
});

const outageOf = (
  fate: Fate,
  { kind = 'Deployment', name = 'web', isMetered = false, delay = 0 },
) => {
  const containers = [{ name: 'main', readinessProbe: { initialDelaySeconds: delay } }];
  const workload = { apiVersion: 'apps/v1', kind, namespace: 'default', name };
  return decideOutage({ workload, pod: pod(name, { containers }), fate }, { name: 'a', isMetered });
};

t.test('what-if: the time includes noticing and starting, and sets the risk', async (t) => {
  for (const [fate, options, expected] of [
    [moves('StandIn'), {}, 'ok 5 about 5 s'],
    [moves('StandIn'), { isMetered: true }, 'ok 24 about 24 s'],
    [moves('StandIn'), { delay: 55 }, 'ok 60 about 60 s'],
    [moves('StandIn'), { delay: 56 }, 'warning 61 about 61 s'],
    [moves('VolumeFailOver'), {}, 'ok 7 about 7 s'],
    [moves('FencingLease', 300_000), {}, 'warning 305 about 5 min'],
    [moves('FencingLease', 300_000), { kind: 'CronJob' }, 'ok 305 about 5 min'],
    [staysDown({ reason: 'NotSimulated', needs: 'devices' }), {}, 'warning null unknown'],
    [staysDown({ reason: 'PredecessorNotReady', pod: 'db-0' }), {}, 'warning null unknown'],
    [staysDown({ reason: 'ImageWithheld', image: 'app:1' }), {}, 'warning null unknown'],
    [{ ...moves('StandIn'), images: ['app:1'] }, { kind: 'Job' }, 'warning null unknown'],
    [staysDown({ reason: 'JobFails' }), { kind: 'Job' }, 'error null stays down'],
  ] as const) {
    const { risk, downSeconds, downtime } = outageOf(fate, options);
    t.equal(`${risk} ${downSeconds} ${downtime}`, expected);
  }
});

t.test(
  'what-if: a workload is back with its first pod, and the longest is listed first',
  async (t) => {
    const outages = shortestOfEach([
      outageOf(moves('StandIn'), { name: 'web' }),
      outageOf(staysDown({ reason: 'NeedsFencing' }), { name: 'web' }),
      outageOf(moves('VolumeFailOver'), { name: 'db' }),
      outageOf(staysDown({ reason: 'NeedsFencing' }), { name: 'queue' }),
    ]);
    t.strictSame(
      outages.map(({ workload, reason }) => `${workload.name} ${reason}`),
      ['queue NeedsFencing', 'db VolumeFailOver', 'web StandIn'],
    );
  },
);
