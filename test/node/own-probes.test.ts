import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { RuleHealth } from '../../agents/node/common/nftables/rule-health.ts';
import { NodeEvidence } from '../../src/health/node-evidence.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { startOwnProbes } from '../../src/node/own-probes.ts';
import { testdir } from '../support/testdir.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** Starts the probes of a node whose read barrier fails while `barrier.error` is set. */
function start(t: Test, error?: SkeinError) {
  const clock = new VirtualClock();
  const evidence = new NodeEvidence({ clock, log: silentLogger });
  const barrier = { error };
  const context = {
    core: {
      store: {
        readBarrier: () => (barrier.error ? Promise.reject(barrier.error) : Promise.resolve()),
      },
    },
    paths: { diskProbe: `${testdir(t)}/probe` },
    shared: { evidence },
    stops: { add: (_: string, stop: () => Promise<void>) => t.teardown(stop) },
  };
  const sources = { ruleHealth: new RuleHealth(clock), followLeader: () => () => {} };
  startOwnProbes(context as never, sources);
  /** Six seconds are enough for the pause after a run, and three more runs. */
  const partsSoon = async () => {
    for (let step = 0; step < 60; step++) {
      clock.advance(100);
      await nextTurn();
    }
    return evidence.symptoms().map(({ part }) => part);
  };
  return { barrier, evidence, partsSoon };
}

t.test('own probes: a state that cannot be confirmed is a symptom', async (t) => {
  const { evidence, partsSoon } = start(t, new SkeinError('no-leader', 'no leader'));
  evidence.doubt('cluster-state');
  t.strictSame(await partsSoon(), ['cluster-state']);
});

t.test(
  'own probes: a state that waits for the disk counts only if the disk is broken',
  async (t) => {
    const { evidence, partsSoon } = start(t, new SkeinError('disk-silent', 'a slow write'));
    evidence.doubt('cluster-state');
    t.strictSame(await partsSoon(), []);
    evidence.note('disk', 'a write does not end');
    t.strictSame(await partsSoon(), ['disk', 'cluster-state']);
  },
);

t.test('own probes: a doubt of the state outlasts a slow write', async (t) => {
  const slowWrite = new SkeinError('disk-silent', 'a slow write');
  const { barrier, evidence, partsSoon } = start(t, slowWrite);
  evidence.doubt('cluster-state');
  t.strictSame(await partsSoon(), []);
  barrier.error = new SkeinError('no-leader', 'no leader');
  t.strictSame(await partsSoon(), ['cluster-state']);
});

t.test('own probes: with a broken disk, the state is tested until it is outdated', async (t) => {
  const { barrier, evidence, partsSoon } = start(t);
  evidence.note('disk', 'a write does not end');
  t.strictSame(await partsSoon(), ['disk']);
  barrier.error = new SkeinError('disk-silent', 'a slow write');
  t.strictSame(await partsSoon(), ['disk', 'cluster-state']);
});
