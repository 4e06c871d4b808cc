/** Two Upgrades under seeded faults at every step. `Rollout` checks safety, and this file the end. */

import { equal, ok } from 'node:assert/strict';
import t from 'tap';
import { hasEnded, isInPhase } from '../../../../../src/features/maintenance/kinds/phases.ts';
import { type Random, seededRandom } from '../../../../../src/lib/random.ts';
import { Machine } from './fake-site.ts';
import { Rollout } from './rollout.ts';

const SEEDS = 300;
const SITES = [
  ['n1'],
  ['n1', 'n2'],
  ['n1', 'n2', 'n3'],
  ['n1', 'n2', 'n3', 'w1'],
  ['n1', 'w1', 'w2'],
];
const DEFECTS = ['crashes', 'restarts', 'fault', 'pods', 'unready', 'lags'] as const;

function disturb(site: Rollout, random: Random, second: number): void {
  const machine = random.pick(site.machines);
  const name = random.pick(['a', 'b']);
  if (random.chance(0.02)) machine.restart(random.int(1, 10));
  if (random.chance(0.01)) machine.packages.clear();
  if (random.chance(0.01)) site.nowMs += random.int(-1000, 1000) * 1000;
  if (random.chance(0.005)) site.change(name, { undo: true });
  if (random.chance(0.003)) site.delete(name);
  if (random.chance(0.005)) site.machines.push(new Machine(`w-${second}`));
  if (random.chance(0.01) && !machine.isReplica && !machine.isWitness)
    site.machines = site.machines.filter((one) => one !== machine);
  machine.refusal = random.chance(0.03) ? 'DpkgUnavailable' : undefined;
  site.rebooting = random.chance(0.03) && !machine.isWitness ? machine.name : undefined;
}

/** Returns the phases in which the Upgrades have come to rest. */
function simulate(seed: number): string[] {
  const random = seededRandom(seed);
  const site = new Rollout(...random.pick(SITES));
  if (site.machines.length === 2) site.machines.push(new Machine('wit'));
  random.pick(site.machines).architecture = 'arm64';
  if (random.chance(0.4))
    random.pick(site.machines).defects[random.pick(['6', '7'])] = random.pick(DEFECTS);
  const [rate, secondAt] = [random.pick([0, 0.01, 0.04]), random.int(0, 250)];
  site.fails = () => random.chance(rate);
  site.create('a', '6', { soakSeconds: 30 });
  for (let second = 0; second < 150; second++) {
    if (second === secondAt) site.create('b', random.pick(['6', '7']), { soakSeconds: 30 });
    disturb(site, random, second);
    site.run(1);
  }
  Object.assign(site, { fails: () => false, rebooting: undefined });
  for (const machine of site.machines) machine.refusal = undefined;
  const all = () => [...site.upgrades.values()];
  const rests = () => all().every((one) => hasEnded(one) || isInPhase(one, 'Failed'));
  site.run(3000, rests);
  ok(rests(), `they come to rest: ${site.state('a')}; ${site.state('b')}`);
  for (const { name, defect, installation, version } of site.machines) {
    equal(defect, undefined, `${name} runs a sound version`);
    const status = site.upgrades.get(installation?.id ?? '')?.status;
    if (status?.phase === 'Undone') equal(version, installation?.fromVersion);
    const last = site.upgrades.get(secondAt < 150 ? 'b' : 'a')?.status;
    if (
      last?.phase === 'Completed' &&
      last.nodes.some((one) => one.name === name && one.state === 'Upgraded')
    )
      equal(version, last.version);
  }
  return all().map(({ status }) => status?.phase ?? '');
}

t.test('upgrades: under faults at every step they stay safe, and come to rest', async (t) => {
  const ends = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    try {
      for (const phase of simulate(seed)) ends.add(phase);
    } catch (error) {
      return void t.fail(`seed ${seed}: ${error}`);
    }
  }
  t.strictSame([...ends].sort(), ['Completed', 'Failed', 'Superseded', 'Undone']);
});
