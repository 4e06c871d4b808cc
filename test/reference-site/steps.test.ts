import t from 'tap';
import { drawSteps, formatStep, KINDS, parseKinds, parseStep } from './steps.ts';

const draw = (seed: number, count: number) => drawSteps(seed).take(count).toArray();

t.test('site steps: a seed gives the same steps, and their text replays them', async (t) => {
  const steps = draw(1, 300);
  t.strictSame(draw(1, 300), steps);
  t.strictNotSame(draw(2, 300), steps);
  t.strictSame(steps.map(formatStep).map(parseStep), steps);
  t.strictSame(new Set(steps.map(({ events }) => events.length)), new Set([1, 2]));
});

t.test('site steps: every kind has its turn, unless some are chosen', async (t) => {
  const firsts = draw(3, KINDS.length).map(({ events }) => events[0]?.kind);
  t.strictSame(firsts.sort(), KINDS.toSorted());
  t.strictSame(new Set(drawSteps(3, ['rotate']).take(9).map(formatStep)), new Set(['rotate']));
});

t.test(
  'site steps: a role draws its events, and a lasting one stays alone for a time',
  async (t) => {
    const kinds = parseKinds('lasting');
    const steps = drawSteps(1, kinds).take(kinds.length).map(formatStep).toArray();
    t.strictSame(steps.map((step) => step.replace(/(:\w+)?@[47]0$/, '')).sort(), kinds.toSorted());
    t.ok(kinds.includes('hung-disk') && !kinds.includes('crash'));
  },
);

t.test('site steps: a wrong one is refused with what would be right', async (t) => {
  for (const [text, message] of Object.entries({
    'powercut:node1': /no event "powercut"; there are power-cut, /,
    'drain:node4': /drain takes node1, node2/,
    drain: /drain takes node1, node2/,
    'rotate:node1': /rotate takes no target/,
    'blackout@soon': /is no step: write one like/,
    'blackout+rotate': /only faults may follow/,
    'rebuild+blackout': /none may follow a procedure/,
    'rotten-backup+blackout': /none may follow a procedure or damage/,
    'hung-disk:leader+blackout': /or a lasting event/,
    'hung-docker:witness': /hung-docker takes leader, follower, worker,/,
  })) {
    t.throws(() => parseStep(text), message, text);
  }
});
