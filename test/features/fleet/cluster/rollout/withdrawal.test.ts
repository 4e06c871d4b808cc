/** Removals that a selector or labels cause. The model's sites obey at once, as those of 0.4.0 do. */

import t from 'tap';
import { describeHold } from '../../../../../src/features/fleet/cluster/rollout/describe-hold.ts';
import type { RolloutPolicy } from '../../../../../src/features/fleet/kinds/bundle.ts';
import { advanceToken } from '../../../../../src/features/fleet/kinds/bundle-confirmations.ts';
import { Model } from './model.ts';

const [RIGHT, WRONG] = [{ labels: { ring: 'test' } }, { labels: { ring: 'tset' } }];
const select = (model: Model, ring: string) => model.apply('v1', { selector: `ring=${ring}` });
const heldAt = ({ removal }: Model) => removal?.held?.sites.map(({ site }) => site.name);

function settled(sites: number, policy: Partial<RolloutPolicy> = {}): Model {
  const model = new Model(sites, policy);
  model.set(0, sites, RIGHT);
  return select(model, 'test').tick();
}

function confirm(model: Model): Model {
  model.confirmations = [model.tick(1).removal?.held?.token ?? ''];
  return model;
}

/** The numbers of sites that run the Bundle, as they follow each other. */
const decline = (model: Model): number[] => [
  ...new Set(Array.from({ length: 50 }, () => model.tick(1).running('v1'))),
];

const SLIPS: Record<string, (model: Model, ring: string) => unknown> = {
  selector: select,
  label: (model, ring) => model.set(0, Infinity, { labels: { ring } }),
};

for (const [what, write] of Object.entries(SLIPS)) {
  t.test(`withdrawal: a mistyped ${what} takes nothing, and ends when corrected`, async (t) => {
    const model = settled(2);
    write(model, 'tset');
    t.strictSame([decline(model), heldAt(model)], [[2], ['s0000', 's0001']]);
    write(model, 'test');
    t.strictSame([decline(model), heldAt(model), model.state?.phase], [[2], undefined, 'Complete']);
  });

  t.test(`withdrawal: a confirmed ${what} goes in waves, and confirms no later one`, async (t) => {
    const model = settled(40);
    write(model, 'tset');
    t.strictSame(decline(confirm(model)), [40, 39, 36, 20, 0]);
    write(model, 'test');
    write(model.tick(), 'tset');
    t.strictSame(decline(model), [40]);
  });
}

t.test('withdrawal: a token is void once a further site would lose the Bundle', async (t) => {
  const model = settled(3);
  model.set(0, 1, WRONG);
  confirm(model).set(1, 2, WRONG);
  t.strictSame(decline(model), [3]);
});

t.test('withdrawal: a token given beforehand covers its own site only', async (t) => {
  const model = select(settled(2), 'tset');
  model.confirmations = [advanceToken({ name: 's0000', labelChanges: 1 }, model.generation)];
  t.strictSame([decline(model), heldAt(model)], [[2, 1], ['s0001']]);
});

t.test('withdrawal: a pause stops the waves, and a correction spares the rest', async (t) => {
  const model = select(settled(10), 'tset');
  model.confirmations = ['always'];
  model.tick(2).isPaused = true;
  t.strictSame(decline(model), [9]);
  model.isPaused = false;
  t.strictSame([decline(select(model, 'test')), model.removal?.withdrawal], [[10], undefined]);
});

for (const mode of ['offline', 'closed'] as const) {
  t.test(`withdrawal: sites that were all ${mode} still go wave by wave`, async (t) => {
    const model = select(settled(20), 'tset');
    model.set(0, 20, { mode });
    confirm(model).tick().set(0, 20, { mode: 'up' });
    t.strictSame(decline(model).slice(-4), [19, 18, 10, 0]);
  });
}

for (const mode of ['offline', 'held', 'mute'] as const) {
  t.test(`withdrawal: a site that is ${mode} blocks no other, and follows later`, async (t) => {
    const model = select(settled(4), 'tset');
    model.set(0, 1, { mode });
    t.equal(confirm(model).tick().running('v1'), 1);
    model.set(0, 1, { mode: 'up' });
    t.equal(model.tick().running('v1'), 0);
  });
}

t.test('withdrawal: one site goes first if no wave selects any', async (t) => {
  const model = settled(5, { waves: [{ selector: { matchLabels: RIGHT.labels } }] });
  model.set(0, 5, WRONG);
  t.strictSame(decline(confirm(model)), [5, 4, 0]);
});

t.test(
  'withdrawal: on stale labels it is held although the Bundle needs no confirmation',
  async (t) => {
    const model = settled(2);
    model.confirmations = ['always'];
    Object.assign(model.sites[1] ?? {}, { labels: {}, labelChanges: 0 });
    model.changeLeader();
    model.apply('v2', { selector: 'ring=test' }).tick();
    t.strictSame([model.running('v1'), heldAt(model)], [1, ['s0001']]);
    t.equal(confirm(model).tick().running('v1'), 0);
  },
);

t.test('withdrawal: a site that holds a removal stops its wave, and gets the token', async (t) => {
  const model = settled(5);
  const message = 'it would remove Deployment web; run: anything';
  model.set(0, 5, {
    result: { state: 'Held', reason: 'RemovalHeld', removalToken: 'r1', message },
  });
  t.strictSame(model.apply('v2', { selector: 'ring=test' }).tick().reached('v2'), ['s0000']);
  t.match(
    describeHold('shop', {
      held: undefined,
      objects: [],
      standings: model.roster.standings('shop'),
    }),
    /site s0000: it would remove Deployment web; correct [^;]* bundle\/shop \S+=r1$/,
  );
  model.confirmations = ['r1', 'wr2'];
  t.strictSame(model.tick(1).roster.assignedTo('s0004')[0]?.confirmations, ['r1']);
});

t.test(
  'withdrawal: a confirmed revision covers neither later labels nor the next one',
  async (t) => {
    const model = settled(2);
    const told = () =>
      model.sites.map(({ name }) => model.roster.assignedTo(name)[0]?.confirmations);
    model.confirmations = ['v1'];
    model.tick(1).set(1, 2, { labels: { ...RIGHT.labels, size: 'lrage' } });
    t.strictSame(told(), [['always'], undefined]);
    model.apply('v2');
    t.strictSame(told(), [undefined, undefined]);
  },
);
