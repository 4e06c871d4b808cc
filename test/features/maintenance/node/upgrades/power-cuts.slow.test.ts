/** Cuts the power at each step of the guard and of dpkg, and boots what is left. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import t, { type Test } from 'tap';
import { Guard } from '../../../../../src/features/maintenance/node/upgrades/guard.ts';
import { BOOT, CONFIRMING, ENVIRONMENT, SmallMachine, soundAt } from './small-machine.ts';

type Plan = {
  readonly unsynced: 'lost' | 'kept';
  readonly phase: string;
  readonly version: string;
};

/** Both programs commit each step by a rename. */
const STEPS = '/^rename';
const DISK_MIB = 8;

t.setTimeout(0);

/** Runs the guard, and calls `visit` while the process that has made a step is stopped. */
async function atEachStep(
  { root }: SmallMachine,
  visit: (step: string) => Promise<void>,
): Promise<void> {
  const options = ['-fqq', `--trace=${STEPS}`, `--inject=${STEPS}:signal=STOP`, '--signal=STOP'];
  const strace = spawn('strace', [...options, 'chroot', root, 'sh', '-ec', BOOT], {
    env: ENVIRONMENT,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const closed = once(strace, 'close');
  let step = '';
  for await (const line of createInterface(strace.stderr)) {
    step = /rename.*/.exec(line)?.[0] ?? step;
    const pid = /\[pid +(\d+)\] --- stopped by SIGSTOP/.exec(line)?.[1];
    if (pid === undefined) continue;
    await visit(step);
    process.kill(Number(pid), 'SIGCONT');
  }
  await closed;
}

async function boot(machine: SmallMachine): Promise<[string | undefined, string]> {
  await machine.shell(`${BOOT}; systemctl start skein.service`);
  return [(await machine.guardOf('').read())?.phase, await machine.look()];
}

/** Returns the phases that the cuts have left on the disk. */
async function cutEverywhere(t: Test, machine: SmallMachine, plan: Plan): Promise<string[]> {
  const phases = new Set<string>();
  await atEachStep(machine, (step) =>
    machine
      .afterCut(plan.unsynced, async (copy) => {
        phases.add(await copy.shell('head -n 1 /var/lib/skein-upgrade/state'));
        t.strictSame(await boot(copy), [plan.phase, soundAt(plan.version)], step);
      })
      // The stopped process must go on in any case.
      .catch((error: Error) => void t.error(error, step)),
  );
  return [...phases];
}

await t.test('power cut: an attempt counts from its commit point on', { timeout: 0 }, (t) =>
  SmallMachine.fresh(DISK_MIB, async (machine) => {
    const ends: unknown[] = [];
    const run = async (): Promise<string> => {
      await machine.afterCut('lost', async (copy) => void ends.push(await boot(copy)));
      return '';
    };
    const guard = new Guard(machine.dataDir, { ...machine.seenBy('1'), run });
    await machine.begin({ trial: CONFIRMING }, guard);
    t.strictSame(ends, [
      [undefined, soundAt('1')],
      ['Confirmed', soundAt('2')],
    ]);
  }),
);

for (const unsynced of ['lost', 'kept'] as const) {
  await t.test(
    `power cut: an upgrade and its undo end well, with unsynced data ${unsynced}`,
    { timeout: 0 },
    (t) =>
      SmallMachine.fresh(DISK_MIB, async (machine) => {
        await machine.begin({ trial: CONFIRMING });
        const up = await cutEverywhere(t, machine, { unsynced, phase: 'Confirmed', version: '2' });
        t.strictSame(up, ['Saving', 'Installing', 'Trial', 'Confirmed']);
        await machine.guardOf('2').request('undo');
        const down = await cutEverywhere(t, machine, {
          unsynced,
          phase: 'RolledBack',
          version: '1',
        });
        t.strictSame(down.slice(-2), ['RollingBack', 'RolledBack']);
      }),
  );
}

await t.test('power cut: a package whose scripts fail is rolled back', { timeout: 0 }, (t) =>
  SmallMachine.fresh(DISK_MIB, async (machine) => {
    await machine.begin({ scripts: { postinst: 'exit 1', prerm: 'exit 1' } });
    const plan = { unsynced: 'lost', phase: 'RolledBack', version: '1' } as const;
    t.strictSame(await cutEverywhere(t, machine, plan), [
      'Saving',
      'Installing',
      'RollingBack',
      'RolledBack',
    ]);
  }),
);
