/**
 * `scripts/bench failover applications`: the time from a power cut until applications answer again,
 * with the product's defaults, and beside Docker Swarm on the same hosts.
 */

import { labDown } from '../../../src/lab/index.ts';
import { VolumeLab } from '../../../test/e2e/replicated-volumes/volume-lab.ts';
import { buildProgram } from '../common/built-program.ts';
import { stallRow } from '../common/limits.ts';
import { type PartOptions, type Report, reportOf } from '../common/part.ts';
import { endAtDisposalOrSignal } from '../common/signals.ts';
import { cutSkein, prepareSkein } from './skein.ts';
import { Swarm } from './swarm.ts';
import { applicationRows, describeCut, type SwarmCut, type Victim } from './table.ts';
import { writeWebImage } from './workloads.ts';

const LAB = 'benchapps';
const ROUNDS = 20;
/** Swarm gets one round for this many of Skein's, because each of its rounds takes over a minute. */
const ROUNDS_FOR_ONE_OF_SWARM = 4;

export async function benchApplications({ quick, rounds: asked }: PartOptions): Promise<Report> {
  const rounds = asked ?? (quick ? 1 : ROUNDS);
  const program = await buildProgram();
  await using _end = endAtDisposalOrSignal(() => labDown(LAB, () => {}));
  const lab = await VolumeLab.start({ name: LAB, nodes: 2, witness: true, program });
  const skein = await prepareSkein(lab, program)
    .then((database) => runRounds('Skein', rounds, (victim) => cutSkein(database, victim)))
    .catch(async (error: unknown) => {
      console.error(await lab.keepEvidence());
      throw error;
    });
  const stalls = await stallRow(LAB, 'meanwhile');

  const swarm = await Swarm.start(lab.cluster, await writeWebImage(lab.directory));
  const swarmRounds = Math.ceil(rounds / ROUNDS_FOR_ONE_OF_SWARM);
  const peer = await runRounds('Swarm', swarmRounds, (victim) => swarm.cut(victim));
  const report = reportOf([...applicationRows(skein, peer, await swarm.name()), stalls]);
  return { ...report, flags: asked === undefined ? [] : [`--rounds=${asked}`] };
}

/**
 * A round cuts another machine, and then the leader's. So no leader sees a node lost twice, and no
 * node counts as flapping.
 */
async function runRounds<Cut extends SwarmCut>(
  product: string,
  rounds: number,
  cut: (victim: Victim) => Promise<Cut>,
): Promise<Cut[]> {
  const cuts: Cut[] = [];
  for (let round = 1; round <= rounds; round++) {
    for (const victim of ['other', 'leader'] as const) {
      const one = await cut(victim);
      console.log(`${product}, round ${round} of ${rounds}, ${describeCut(one)}`);
      cuts.push(one);
    }
  }
  return cuts;
}
