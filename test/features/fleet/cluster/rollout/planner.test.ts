import t from 'tap';
import { GOOD_REVISIONS_MAX } from '../../../../../src/features/fleet/cluster/rollout/decide-wave.ts';
import { nextRound } from '../../../../../src/features/fleet/cluster/rollout/sequence.ts';
import type {
  RolloutPolicy,
  RolloutState,
} from '../../../../../src/features/fleet/kinds/bundle.ts';
import { BUNDLES_PER_SITE_MAX } from '../../../../../src/features/fleet/kinds/bundle-sections.ts';
import { atOnce } from '../../../../../src/lib/event-loop/time-budget.ts';
import { Model } from './model.ts';

const settled = (sites: number, policy: Partial<RolloutPolicy> = {}) =>
  new Model(sites, policy).apply('v1').tick();
const ring = (name: string) => ({ selector: { matchLabels: { ring: name } } });
const EXCUSED = { state: 'Failed', excused: true } as const;

/** The numbers of sites that run the revision, as they follow each other. */
const growth = (model: Model, revision: string): number[] =>
  [...new Set(Array.from({ length: 50 }, () => model.tick(1).running(revision)))].filter(Boolean);

t.test('rollout: the default waves are one site, a tenth, half and all', async (t) => {
  const model = new Model(40).apply('v1');
  t.same(growth(model, 'v1'), [1, 4, 20, 40]);
  t.match(model.state, { phase: 'Complete', goodRevisions: ['v1'] });
});

t.test('rollout: a broken revision stops at one site, which returns', async (t) => {
  const model = settled(10).apply('bad').tick();
  t.same([model.reached('bad'), model.running('v1')], [['s0000'], 10]);
  t.match(model.state, { phase: 'Undone', failure: 'bad failed at site s0000: as it says' });
});

t.test('rollout: with Stop, or without a good revision, it stays where it is', async (t) => {
  for (const model of [settled(5, { onFailure: 'Stop' }), new Model(5)])
    t.same([model.apply('bad').tick().state?.phase, model.running('bad')], ['Failed', 1]);
});

for (const mode of ['offline', 'held', 'closed', 'mute'] as const) {
  t.test(`rollout: a site that is ${mode} blocks nothing, and then takes the newest`, async (t) => {
    const model = settled(4);
    model.set(0, 1, { mode });
    t.equal(model.apply('v2').tick().apply('v3').tick().state?.phase, 'Complete');
    model.set(0, 1, { mode: 'up' });
    t.same([model.tick().running('v3'), model.reached('v2').length], [4, 3]);
  });

  t.test(`rollout: sites that were all ${mode} still go wave by wave`, async (t) => {
    const model = settled(10);
    model.set(0, 10, { mode });
    t.equal(model.apply('bad').tick().decision?.obstacle, 'SitesAway');
    model.set(0, 10, { mode: 'up' });
    t.equal(model.tick().reached('bad').length, 1);
  });
}

t.test('rollout: one site by day does not use up the waves of the night', async (t) => {
  const model = settled(50);
  model.set(1, 50, { mode: 'closed' });
  t.equal(model.apply('v2').tick().state?.phase, 'Waiting');
  model.set(1, 50, { mode: 'up' });
  t.same(growth(model, 'v2'), [1, 5, 25, 50]);
});

t.test('rollout: a site of the next wave stands in for a wave that is away', async (t) => {
  const model = settled(10, { waves: [ring('lab'), ring('early')] });
  model.set(8, 10, { labels: { ring: 'lab' } });
  model.set(4, 7, { labels: { ring: 'early' } });
  t.same(growth(model.apply('v2'), 'v2'), [2, 5, 10]);
  model.set(8, 10, { mode: 'offline' });
  t.same(model.apply('bad').tick().reached('bad'), ['s0004']);
  t.same(growth(model.apply('v3'), 'v3'), [1, 3, 8]);
});

t.test('rollout: a revision that cuts links reaches three sites', async (t) => {
  const model = settled(20).apply('cuts').tick();
  t.same([model.running('cuts'), model.decision?.obstacle], [3, 'SitesSilent']);
});

t.test('rollout: a site whose window closes just before its turn loses the turn', async (t) => {
  const model = settled(5).apply('v2').tick(1);
  model.set(0, 1, { mode: 'closed' });
  t.same(model.tick(2).state?.wave?.admitted, ['s0001']);
});

t.test('rollout: a wave does not pass while one of its sites has relapsed', async (t) => {
  const model = settled(6, { waves: [{ sites: 2 }] })
    .apply('v2')
    .tick(3);
  model.set(0, 1, { result: { state: 'Progressing' } });
  t.equal(model.tick(6).running('v2'), 2);
  model.set(0, 1, { result: { state: 'Degraded' } });
  t.equal(model.tick(1).state?.phase, 'Undone');
});

t.test('rollout: failures within the tolerance undo nothing', async (t) => {
  for (const [failures, phase] of [
    [2, 'Complete'],
    [3, 'Undone'],
  ] as const) {
    const model = settled(20);
    model.set(20 - failures, 20, { result: { state: 'Failed' } });
    t.equal(model.apply('v2').tick().state?.phase, phase);
  }
});

t.test('rollout: an excused site fails alone, unless all do', async (t) => {
  const model = settled(8);
  model.set(0, 1, { result: EXCUSED });
  t.equal(model.apply('v2').tick().state?.phase, 'Complete');
  model.set(0, 8, { result: EXCUSED });
  t.same([model.apply('v3').tick().state?.phase, model.reached('v3').length], ['Undone', 3]);
});

t.test('rollout: a late site does not undo the fleet', async (t) => {
  const model = settled(3);
  model.set(0, 1, { mode: 'offline', result: { state: 'Failed' } });
  model.apply('v2').tick().set(0, 1, { mode: 'up' });
  t.match(model.tick().state, { phase: 'Complete', revision: 'v2' });
});

t.test('rollout: a result that a site reports before its turn decides nothing', async (t) => {
  for (const state of ['Ready', 'Failed'] as const) {
    const model = settled(5).apply('v2').tick(1);
    const sequence = model.sites[4]?.told?.sequence ?? 0;
    model.set(0, 5, { mode: 'mute' });
    model.set(4, 5, {
      report: { name: 'shop', sequence, state, assignment: '', reason: '', message: '' },
    });
    t.match(model.tick(6).state, { phase: 'Progressing', wave: { index: 0 } });
  }
});

t.test('rollout: values for some sites are tried at one of those', async (t) => {
  const model = settled(10);
  model.set(6, 10, { labels: { ring: 'south' } });
  model.apply('v2', { digest: 'v1', valuesByLabel: [{ ...ring('south'), values: { a: 1 } }] });
  t.same(model.tick(1).state?.wave?.admitted, ['s0006']);
});

t.test('rollout: the first site is one that has replicas', async (t) => {
  const model = new Model(5);
  model.set(0, 4, { labels: { ring: 'spare' } });
  const workloads = [{ kind: 'Deployment', name: 'web', replicas: 3 }];
  model.apply('v1', { divide: { workloads, weights: [{ ...ring('spare'), weight: 0 }] } });
  t.same([model.tick().reached('v1')[0], model.running('v1')], ['s0004', 5]);
});

t.test('rollout: during a pause a new site gets the last good revision', async (t) => {
  const model = settled(5).apply('v2').tick(2);
  model.isPaused = true;
  const site = model.join();
  t.same([model.tick().running('v2'), site.runs], [1, 'v1']);
  model.isPaused = false;
  t.equal(model.tick().running('v2'), 6);
});

t.test('rollout: the history is bounded, and a step back in it needs no waves', async (t) => {
  const model = new Model(3);
  for (let version = 1; version <= 8; version++) model.apply(`v${version}`).tick();
  t.equal(model.state?.goodRevisions.length, GOOD_REVISIONS_MAX);
  t.same(growth(model.apply('v7'), 'v7'), [3]);
  t.same(growth(model.apply('v8'), 'v8'), [1, 2, 3]);
});

t.test('rollout: a restored hub downgrades nothing, not even after a failure', async (t) => {
  const model = settled(5);
  const backup = model.state;
  model.apply('v2').tick().state = backup;
  model.changeLeader();
  t.equal(model.tick().running('v2'), 5);
  t.same([model.apply('bad').tick().running('v2'), model.running('v1')], [4, 0]);
  t.equal(model.apply('v3').tick().running('v3'), 5);
});

t.test('rollout: a restored hub removes nothing from a site that was labelled later', async (t) => {
  const model = new Model(2);
  model.set(0, 1, { labels: { shop: 'yes' } });
  model
    .apply('v1', { selector: 'shop' })
    .tick()
    .set(1, 2, { labels: { shop: 'yes' } });
  Object.assign(model.tick().sites[1] ?? {}, { labels: {}, labelChanges: 0 });
  model.changeLeader();
  t.equal(model.tick().running('v1'), 2);
  t.match(model.roster.standings('shop'), [{ state: 'ready' }, { state: 'ahead' }]);
});

t.test('rollout: rounds grow with a clock that is behind, but not by a wild report', async (t) => {
  t.same([nextRound(900, [], 5000), nextRound(1, [70, 9e10], 5000)], [901, 71]);
});

/** Of 21 sites the last has v1. */
function piloted(): Model {
  const model = new Model(21);
  model.set(20, 21, { labels: { ring: 'lab' } });
  return model.apply('v1', { selector: 'ring=lab' }).tick();
}

t.test('rollout: a wider selector reaches its new sites in waves', async (t) => {
  const model = piloted().apply('v1');
  t.same(growth(model, 'v1'), [1, 2, 3, 11, 21]);
  t.equal(model.state?.phase, 'Complete');
});

t.test('rollout: what works only at its first sites stops at one of the others', async (t) => {
  const model = piloted();
  model.set(0, 20, { result: { state: 'Failed' } });
  t.same([model.apply('v1').tick().state?.phase, model.running('v1')], ['Failed', 2]);
  model.confirmations = ['always'];
  model.apply('v1', { selector: 'ring=lab' }).tick();
  t.same([model.state?.phase, model.running('v1')], ['Complete', 1]);
});

t.test(
  'rollout: an undo brings nothing to sites that were selected with the failure',
  async (t) => {
    const model = piloted().apply('bad').tick();
    t.same([model.state?.phase, model.running('bad'), model.running('v1')], ['Undone', 0, 2]);
    t.same(growth(model.apply('v1'), 'v1'), [2, 3, 11, 21]);
  },
);

t.test('rollout: a selector that widens in the last wave starts the waves again', async (t) => {
  const model = new Model(22, { waves: [{ sites: 1 }, { sites: '50%' }] });
  model.set(20, 22, { labels: { ring: 'lab' } });
  model.apply('v1', { selector: 'ring=lab' });
  while (model.running('v1') < 2) model.tick(1);
  t.same(growth(model.apply('v1'), 'v1'), [2, 11, 22]);
});

t.test('rollout: a restored hub downgrades no site that connects after an apply', async (t) => {
  const model = settled(5);
  const backup = { state: model.state, report: model.sites[0]?.report };
  model.apply('v2').tick().state = backup.state;
  model.set(0, 5, { mode: 'offline', report: backup.report });
  model.changeLeader();
  model.apply('bad').tick().set(0, 5, { mode: 'up' });
  t.same([model.tick().state?.phase, model.running('v2')], ['Failed', 4]);
});

t.test('rollout: a site that is full keeps its Bundles, and fails a further one', async (t) => {
  const { roster, state, policy } = settled(1);
  for (let count = 0; count < BUNDLES_PER_SITE_MAX; count++)
    atOnce(roster.follow(`a${100 + count}`, state as RolloutState, policy));
  t.equal(roster.assignedTo('s0000').length, BUNDLES_PER_SITE_MAX);
  t.match(roster.standings('shop'), [{ state: 'ready' }]);
  t.match(roster.standings('a163'), [{ state: 'failed', message: /takes 64 Bundles/ }]);
});

t.test('rollout: a site keeps its share of replicas until its wave', async (t) => {
  const divide = (replicas: number) => ({
    workloads: [{ kind: 'Deployment', name: 'web', replicas }],
  });
  const model = new Model(3).apply('v1', { divide: divide(6) }).tick();
  const shares = () =>
    model.sites.map(({ name }) => model.roster.assignedTo(name)[0]?.replicas?.[0]?.replicas);
  model.apply('v2', { divide: divide(300) }).tick(1);
  t.same(shares(), [100, 2, 2]);
  model.tick();
  t.same(shares(), [100, 100, 100]);
});
