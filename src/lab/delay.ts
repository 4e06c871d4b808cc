/**
 * Slow and lossy links. Not every kernel has netem, so frames between two slowed hosts are
 * redirected: a netdev rule at the sender's port forwards them to a TAP device, a small process
 * (the delay line) reads them, waits, and writes them back, and a rule at the TAP forwards them to
 * the receiver's port.
 */

import { delayLineCommand } from '../faults/network/delay-line-protocol.ts';
import { identify, type ProcessId, signalProcess } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { endAllIn } from './host-processes.ts';
import { launch } from './launch.ts';
import { attachmentOf } from './nat-plan.ts';
import { applyRules, portsOf } from './network.ts';
import { hostOf, type LabPlan } from './plan.ts';
import type { DelayRule, LabState } from './state.ts';
import { pause } from './wait.ts';

const DELAY_DEVICE = 'delay0';
const START_DEADLINE_MS = 5000;
const POLL_MS = 20;

/**
 * Returns the nftables rules that forward frames of slowed links to the delay line and back. The
 * `dropped` directions (sender, receiver) are left to the bridge, which cuts them. Pure.
 */
export function delayRuleset(
  plan: LabPlan,
  rules: readonly DelayRule[],
  dropped: LabState['cuts'] = [],
): string {
  const portOf = (name: string) => attachmentOf(hostOf(plan, name)).port;
  const slowed = rules.flatMap(({ a, b }) => [
    { from: hostOf(plan, a), to: hostOf(plan, b) },
    { from: hostOf(plan, b), to: hostOf(plan, a) },
  ]);
  const directions = slowed.filter(
    ({ from, to }) =>
      !dropped.some(([a, b]) => portOf(a) === portOf(from.name) && portOf(b) === portOf(to.name)),
  );
  const senders = [...new Set(directions.map(({ from }) => from))];
  const receivers = [...new Set(directions.map(({ to }) => to))];
  const chains = senders.map((sender) => {
    const detours = directions
      .filter(({ from }) => from === sender)
      .map(({ to }) => `    ether daddr ${attachmentOf(to).mac} fwd to "${DELAY_DEVICE}"`);
    return `  chain from_${sender.name} {
    type filter hook ingress device "${portOf(sender.name)}" priority 0;
${detours.join('\n')}
  }`;
  });
  const returns = receivers.map(
    (to) => `    ether daddr ${attachmentOf(to).mac} fwd to "${portOf(to.name)}"`,
  );
  return `table netdev skein_delay
delete table netdev skein_delay
table netdev skein_delay {
${chains.join('\n')}
  chain back {
    type filter hook ingress device "${DELAY_DEVICE}" priority 0;
${returns.join('\n')}
  }
}
`;
}

/**
 * Replaces all delays by `rules`; returns the delay line's process, or undefined without rules.
 * Links of unplugged hosts get their rule when the host is plugged in again.
 */
export async function ensureDelayLine(
  plan: LabPlan,
  rules: readonly DelayRule[],
  dropped: LabState['cuts'],
): Promise<ProcessId | undefined> {
  await stopDelayLine(plan);
  const ports = await portsOf(plan);
  const plugged = (name: string) => ports.has(attachmentOf(hostOf(plan, name)).port);
  const present = rules.filter(({ a, b }) => plugged(a) && plugged(b));
  if (present.length === 0) return undefined;
  const macOf = (name: string) => attachmentOf(hostOf(plan, name)).mac;
  const lines = present.map(({ a, b, delayMs, lossPercent }) => ({
    between: [macOf(a), macOf(b)] as const,
    impairment: {
      delay: { latencyMs: delayMs, jitterMs: 0, correlation: 0 },
      loss: { percent: lossPercent, correlation: 0 },
    },
  }));
  const netns = `--net=/run/netns/${plan.switchNetns}`;
  // nsenter without --pid execs the program: the child's pid is the delay line's.
  const child = await launch({
    what: 'the delay line',
    program: 'nsenter',
    args: [netns, ...delayLineCommand({ device: DELAY_DEVICE, lines })],
    logFile: `${plan.dir}/delay-line.log`,
  });
  const id = await identify(child.pid ?? 0);
  if (!id) throw new SkeinError('command-failed', 'the delay line did not start');
  await waitForDevice(plan, id);
  await applyRules(plan.switchNetns, delayRuleset(plan, present, dropped));
  return id;
}

async function waitForDevice(plan: LabPlan, id: ProcessId): Promise<void> {
  const deadline = performance.now() + START_DEADLINE_MS;
  const up = ['-netns', plan.switchNetns, 'link', 'set', DELAY_DEVICE, 'up'];
  for (;;) {
    const failure = await runCommand('ip', up).then(
      () => undefined,
      (error: unknown) => error,
    );
    if (failure === undefined) return;
    if (performance.now() > deadline) {
      await signalProcess(id, 'SIGKILL');
      const log = `${plan.dir}/delay-line.log`;
      throw new SkeinError('command-failed', `the delay line made no device; see ${log}`, {
        cause: failure,
      });
    }
    await pause(POLL_MS);
  }
}

/**
 * Stops the delay line: first its nftables rules, so that no frame is forwarded to a missing
 * device.
 */
export async function stopDelayLine(plan: LabPlan): Promise<void> {
  const remove = ['nft', 'add table netdev skein_delay; delete table netdev skein_delay'];
  await runCommand('ip', ['netns', 'exec', plan.switchNetns, ...remove]);
  // Find the delay line by its command line, since an interrupted command may not have saved its
  // pid.
  await endAllIn(plan.switchNetns, JSON.stringify(DELAY_DEVICE));
}
