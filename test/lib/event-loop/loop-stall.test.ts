import t from 'tap';
import {
  detectStall,
  type Gap,
  SamplingBudget,
  StallLimiter,
  summarize,
} from '../../../src/lib/event-loop/loop-stall.ts';

const still: Gap = { wallMs: 50, idleMs: 50, cpuMs: 0, waitedMs: 0 };

t.test(
  'loop stall: what would be a stall on an idle machine is told from want of a processor',
  async (t) => {
    const options = { intervalMs: 50, limitMs: 100, sampled: true };
    const rows: readonly [what: string, gap: Partial<Gap>, cause: string | undefined][] = [
      ['an idle loop', {}, undefined],
      ['a busy loop that turns', { idleMs: 0, cpuMs: 50 }, undefined],
      ['a long computation', { wallMs: 400, idleMs: 20, cpuMs: 380 }, 'code'],
      [
        'a computation on a busy machine',
        { wallMs: 900, idleMs: 0, cpuMs: 150, waitedMs: 750 },
        'code',
      ],
      ['no processor', { wallMs: 400, idleMs: 0, cpuMs: 30, waitedMs: 360 }, 'starved'],
      [
        'no processor for a loop that only had to wake up',
        { wallMs: 400, idleMs: 399, waitedMs: 340 },
        'starved',
      ],
      ['a synchronous call', { wallMs: 400, idleMs: 10, cpuMs: 5 }, 'blocked'],
    ];
    for (const [what, gap, cause] of rows) {
      t.equal(detectStall({ ...still, ...gap }, options)?.cause, cause, what);
    }
    const busy = { ...still, wallMs: 260, idleMs: 20, cpuMs: 240 };
    t.equal(detectStall(busy, { ...options, intervalMs: 250 }), undefined, 'busy, and in time');
    const paused = { ...still, wallMs: 5000, idleMs: 5000 };
    t.strictSame(detectStall(paused, options), {
      stallMs: 4950,
      cause: 'paused',
    });
  },
);

t.test(
  'loop stall: functions are named by their share, with the stack of the heaviest',
  async (t) => {
    const parse = ['parse a.ts:1', 'read b.ts:2'];
    const { heaviest, stack } = summarize([['sort c.ts:3'], parse, parse, parse]);
    t.strictSame(heaviest, ['75% parse a.ts:1', '25% sort c.ts:3']);
    t.strictSame(stack, parse);
    t.strictSame(summarize([]), { heaviest: [], stack: [] });
  },
);

t.test(
  'loop stall: a loop that stalls without end gets a line now and then, and at once when it gets worse',
  async (t) => {
    const limiter = new StallLimiter();
    t.strictSame(limiter.admit(200, 0), { stalls: 0, ms: 0 });
    for (let at = 1; at <= 20; at++) t.equal(limiter.admit(210, at * 300), undefined);
    t.strictSame(limiter.admit(900, 7000), { stalls: 20, ms: 4200 }, 'much longer');
    t.equal(limiter.admit(900, 16_000), undefined);
    t.strictSame(limiter.admit(100, 17_001), { stalls: 1, ms: 900 }, 'after a quiet time');
  },
);

t.test(
  'sampling: a slow machine spends 1 % of its time on it, a fast one takes every sample',
  async (t) => {
    const samplesOfAMinute = (cpuMs: number): number => {
      const budget = new SamplingBudget();
      let samples = 0;
      for (let nowMs = 0; nowMs < 60_000; nowMs += 10) {
        if (!budget.allows(nowMs)) continue;
        budget.spend(cpuMs, nowMs);
        samples++;
      }
      return samples;
    };
    t.equal(samplesOfAMinute(0.1), 6000);
    t.equal(samplesOfAMinute(10), 70, '600 ms, and 100 that were saved');
  },
);
