import t from 'tap';
import {
  withEntries,
  withSecond,
} from '../../../../../src/features/chaos/cluster/game-day/plot.ts';
import type {
  GameDayStatus,
  ProbeSeries,
} from '../../../../../src/features/chaos/kinds/game-day.ts';

t.test(
  'plot: a long series gets wider points, and loses neither an error nor a peak',
  async (t) => {
    let series: ProbeSeries = { name: 'home', stepMs: 1000, points: [] };
    for (let second = 0; second < 3600; second++) {
      const latencyMs = second === 1234 ? 170 : 10;
      const fine = { errors: 0, latencySumMs: 10 * latencyMs, latencyMaxMs: latencyMs };
      const sample = {
        atMs: second * 1000,
        samples: 10,
        slow: 0,
        ...(second === 99 ? { errors: 10 } : fine),
      };
      series = withSecond(series, sample, 1);
    }
    t.same([series.stepMs, series.points.length], [16_000, 225]);
    t.same(
      series.points.filter(({ errors, latencyMs }) => errors > 0 || latencyMs !== 10),
      [
        { atMs: 96_000, samples: 160, errors: 10, slow: 0, latencyMs: 10, latencyMaxMs: 10 },
        { atMs: 1_232_000, samples: 160, errors: 0, slow: 0, latencyMs: 20, latencyMaxMs: 170 },
      ],
    );
  },
);

t.test(
  'plot: many restarts do not crowd out an election, and entries may come twice',
  async (t) => {
    const restarts = Array.from(
      { length: 80 },
      (_, atMs) => ({ atMs, topic: 'restart', text: 'x' }) as const,
    );
    const entries = [...restarts, { atMs: 500, topic: 'election', text: 'n2 leads' } as const];
    const status = withEntries({ timeline: [] } as unknown as GameDayStatus, entries);
    t.same(
      [status.timeline.length, status.timeline.at(-1)?.text, status.timelineOmitted],
      [51, 'n2 leads', 30],
    );
    t.same(withEntries(status, entries), status);
  },
);
