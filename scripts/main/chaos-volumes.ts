/** `scripts/chaos volumes`: random faults under a pod that writes to a replicated volume. */

import { parseArgs } from 'node:util';
import { checkLabName } from '../../src/lab/plan.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { FAULTS_MAX, runVolumeChaos } from '../../test/e2e/replicated-volumes/chaos.ts';
import { VolumeLab } from '../../test/e2e/replicated-volumes/volume-lab.ts';

const HELP = `scripts/chaos volumes [--faults N] [--seed S] [--fs-type xfs|ext4] [--name LAB] [--keep]
  --faults   how many kills, cuts, freezes and power cuts (default 200, at most ${FAULTS_MAX})
  --seed     repeats the faults of a run (default: drawn)
  --fs-type  the volume's file system (default xfs)
  --name     the lab, which is replaced if it exists (default volume-chaos)
  --keep     leaves the lab as it is after a failure
SIGINT and SIGTERM end the run after the current fault, with the final checks.
TEST_SKEIN_PROGRAM names the skein that the hosts run (default: that of this checkout).`;

function wholeNumber(option: string, text: string, max: number): number {
  if (/^\d+$/.test(text) && Number(text) <= max) return Number(text);
  throw new Error(`--${option}: must be a whole number from 0 to ${max}, got "${text}"`);
}

function readOptions() {
  const options = {
    faults: { type: 'string', default: '200' },
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    'fs-type': { type: 'string', default: 'xfs' },
    name: { type: 'string', default: 'volume-chaos' },
    keep: { type: 'boolean' },
    help: { type: 'boolean' },
  } as const;
  try {
    const { 'fs-type': fsType, ...values } = parseArgs({ options }).values;
    if (fsType !== 'xfs' && fsType !== 'ext4')
      throw new Error(`--fs-type: must be xfs or ext4, got "${fsType}"`);
    checkLabName(values.name);
    const faults = wholeNumber('faults', values.faults, FAULTS_MAX);
    return {
      ...values,
      fsType,
      faults,
      seed: wholeNumber('seed', values.seed, 2 ** 32 - 1),
    } as const;
  } catch (error) {
    console.error(`${messageOf(error)}\n${HELP}`);
    process.exit(1);
  }
}

const { help, name, keep, ...run } = readOptions();
if (help) {
  console.log(HELP);
  process.exit(0);
}
const interrupted = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    console.log('The run ends after this fault and the final checks.');
    interrupted.abort();
  });
}
const lab = await VolumeLab.start({ name });
try {
  await runVolumeChaos(lab, { ...run, report: console.log, signal: interrupted.signal });
} catch (error) {
  console.log(`FAILED with seed ${run.seed}: ${messageOf(error)}`);
  console.log(await lab.keepEvidence());
  process.exitCode = 1;
}
if (keep && process.exitCode) console.log(`Remove the lab with: skein lab down --name ${name}`);
else await lab.end();
