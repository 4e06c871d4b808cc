/**
 * A short simulation of whole clusters, and the proof that its laws detect
 * faults.
 */

import { createHook } from 'node:async_hooks';
import { createHash } from 'node:crypto';
import t from 'tap';
import { tryMutant } from '../mutation-run.ts';
import { describeFailure, Sum } from '../report.ts';
import type { Outcome } from '../simulation.ts';
import { runCluster } from './agent-run.ts';
import { clusterMutants } from './mutants.ts';
import { withOutage } from './swarm.ts';

/** `scripts/sim agents` runs more seeds. */
const SEEDS = Number(process.env['SKEIN_SIM_CLUSTERS'] ?? 5);
const SECONDS = 8;

/** Events that must have occurred: a cluster without faults proves nothing. */
const EXPECTED = [
  'connection broken',
  'leadership of agents',
  'pods written',
  'container started',
  'StatefulSet container started',
  'container with a volume started',
  'stand-in created',
  'rulesets compared',
  'user create Deployment done',
];

/** Mutants that are detected quickly; `scripts/sim mutations` tries them all. */
const QUICK = [
  'agents write without their fence',
  'a pod subnet is allocated without checking the others',
  'StatefulSet pods on an unreachable node are force-deleted',
  'fencing lease: renewed without a quorum',
];

t.test(`sim: clusters reach their desired state under ${SEEDS} seeds`, async (t) => {
  const sum = new Sum();
  const failed: Outcome[] = [];
  // In this thread: another one would take as long to load the product as it saves.
  for (let seed = 1; seed <= SEEDS && failed.length < 3; seed++) {
    const outcome = await runCluster(seed, { seconds: SECONDS });
    sum.add(outcome);
    if (outcome.failure !== undefined) failed.push(outcome);
  }
  for (const outcome of failed) {
    const replay = `scripts/sim agents --seeds 1 --from ${outcome.seed} --seconds ${SECONDS} --trace`;
    const how = { events: 40, replay, run: runCluster };
    t.fail(await describeFailure(outcome, { seconds: SECONDS }, how));
  }
  const missing = EXPECTED.filter((what) => sum.count(what) === 0);
  t.same(missing, [], 'users, agents and faults were at work');
  t.comment(sum.line());
});

t.test('sim: runs of a cluster are deterministic, with and without a trace', async (t) => {
  const story = async () => {
    const hash = createHash('sha256');
    await runCluster(4, { seconds: 4, trace: (line) => void hash.update(`${line}\n`) });
    return hash.digest('hex');
  };
  t.equal(await story(), await story());
});

t.test('sim: a cluster waits for no real file, whose timing would change the run', async (t) => {
  const [requests, promises] = [new Set<string>(), new Set<string>()];
  const hook = createHook({
    init(_id, type) {
      const isWanted = type.startsWith('FSREQ') || (type === 'PROMISE' && promises.size === 0);
      const stack = isWanted ? (new Error().stack ?? '') : '';
      // Only the modules of the simulated product have this suffix.
      const caller = stack.split('\n').find((line) => line.includes('?copy='));
      if (caller !== undefined) (type === 'PROMISE' ? promises : requests).add(caller.trim());
    },
  }).enable();
  await runCluster(2, { seconds: SECONDS }).finally(() => hook.disable());
  t.equal(promises.size, 1, 'the hook recognizes calls from the simulated product');
  t.same([...requests], []);
});

t.test('sim: a pod with a fencing lease is killed, then replaced', async (t) => {
  const outcome = await runCluster(1, { adjustCluster: withOutage({ kind: 'partition' }) });
  const sum = new Sum();
  sum.add(outcome);
  t.equal(outcome.failure, undefined);
  t.ok(sum.count('container killed by its watchdog') > 0);
  t.equal(sum.count('leased pod replaced'), 1);
});

t.test('sim: mutants of agents are detected', async (t) => {
  for (const name of QUICK) {
    const mutant = clusterMutants.find((candidate) => candidate.name === name);
    if (mutant === undefined) {
      t.fail(`there is no fault ${name}`);
      continue;
    }
    const { caught } = await tryMutant(mutant, { from: 1, seeds: 8 });
    t.ok(caught !== undefined, `${name}: ${caught?.checker} at seed ${caught?.seed}`);
  }
});
