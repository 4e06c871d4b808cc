/**
 * An experiment's detour: a veth pair through which the matched frames are diverted. They are
 * impaired there by netem, or by the delay line (delay-line.ts) if the kernel has no netem.
 */

import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  DELAY_LINE_READY,
  delayLineCommand,
  silenceLink,
} from '../../../../faults/network/delay-line-protocol.ts';
import { type Effect, impairs } from '../../../../faults/network/effect.ts';
import type { FaultLease } from '../../../../faults/types.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { runCommand } from '../../../../lib/linux/command.ts';
import { type Detour, delayLineRuleset, SLOTS } from './diversion.ts';
import { readLinks, unlessGone } from './pod-links.ts';
import { readCounters, tableName } from './tables.ts';
import { netemOptions, rootLines } from './traffic-control.ts';

type Qdisc = {
  readonly kind: string;
  readonly packets: number;
  readonly drops: number;
  readonly overlimits: number;
};

const DELAY_LINE = 'delay-line';
const SLOT_NAME = 'skein-chaos-slot-';
const MTU = ['mtu', '65535'];
const START_DEADLINE_MS = 10_000;
const POLL_MS = 10;

/** Creates the missing parts of the detour. Rejects with network-failed if all slots are taken. */
export async function ensureDetour(lease: FaultLease, effect: Effect): Promise<Detour> {
  const { a, b } = devicesOf(lease);
  const links = await readLinks();
  const own = links.find(({ ifname }) => ifname === a);
  if (own === undefined) await addPair(lease);
  const held = own?.altnames?.find((name) => name.startsWith(SLOT_NAME));
  const slot = held ? Number(held.slice(SLOT_NAME.length)) : await takeSlot(a);
  const detour = { a, b, slot };
  const kinds = (await readQdiscs(a)).map(({ kind }) => kind);
  if (!kinds.includes('ingress')) {
    for (const end of [a, b]) silenceLink(end);
    await runCommand('ip', ['-batch', '-'], { input: `link set ${a} up\nlink set ${b} up\n` });
    await runTc(rootLines(detour, effect.bucket));
  }
  if (impairs(effect) && !kinds.includes('netem')) await impair(lease, detour, effect);
  return detour;
}

/** Returns the detour's packet counters. Rejects with network-failed if its delay line has died. */
export async function measureDetour(
  lease: FaultLease,
  effect: Effect,
): Promise<Record<string, number>> {
  const names = await lease.names();
  if (!names.includes('tables')) return {};
  const { a, b } = devicesOf(lease);
  // This read also rejects if the table has been removed.
  const { entered = 0 } = await readCounters(lease, 'netdev');
  const counters = names.includes(DELAY_LINE)
    ? await measureDelayLine(lease)
    : netemCounters(await readQdiscs(a), effect, entered);
  if (effect.bucket === undefined) return counters;
  const qdiscs = await readQdiscs(b);
  const timesThrottled = qdiscs.reduce(
    (sum, one) => sum + (one.kind === 'tbf' ? one.overlimits : 0),
    0,
  );
  const buckets = qdiscs.find(({ kind }) => kind === 'htb');
  const packetsDropped = (counters['packetsDropped'] ?? 0) + (buckets?.drops ?? 0);
  return { ...counters, packetsDropped, packetsShaped: buckets?.packets ?? 0, timesThrottled };
}

export async function runTc(lines: readonly string[]): Promise<void> {
  if (lines.length > 0) await runCommand('tc', ['-batch', '-'], { input: `${lines.join('\n')}\n` });
}

/** Names the devices by a hash of the lease's id, since a link's name has at most 15 characters. */
function devicesOf({ id }: FaultLease): Record<'a' | 'b' | 'tap', string> {
  const stem = `chaos${createHash('sha256').update(id).digest('hex').slice(0, 9)}`;
  return { a: `${stem}a`, b: `${stem}b`, tap: `${stem}t` };
}

async function addPair(lease: FaultLease): Promise<void> {
  const { a, b } = devicesOf(lease);
  await lease.change({
    name: 'detour',
    apply: ['ip', 'link', 'add', a, ...MTU, 'type', 'veth', 'peer', 'name', b, ...MTU],
    undo: unlessGone(['ip', 'link', 'show', a], ['ip', 'link', 'del', a]),
  });
}

async function takeSlot(device: string): Promise<number> {
  // Another experiment may take the same slot first. The command then fails, and the next round
  // looks for another slot.
  for (let round = 0; ; round++) {
    const taken = new Set((await readLinks()).flatMap(({ altnames = [] }) => altnames));
    const slot = [...Array(SLOTS).keys()].find((one) => !taken.has(SLOT_NAME + one));
    if (slot === undefined) {
      const text = `${SLOTS} experiments already hold packets on this node: end one of them`;
      throw new SkeinError('network-failed', text);
    }
    try {
      await runCommand('ip', [
        'link',
        'property',
        'add',
        'dev',
        device,
        'altname',
        SLOT_NAME + slot,
      ]);
      return slot;
    } catch (error) {
      if (round === SLOTS) throw error;
    }
  }
}

async function impair(lease: FaultLease, detour: Detour, effect: Effect): Promise<void> {
  const netem = ['qdisc', 'add', 'dev', detour.a, 'root', 'netem', ...netemOptions(effect)];
  const isFirst = !(await lease.names()).includes(DELAY_LINE);
  // netem counts neither duplicates nor corruption. Without a delay, no counter would then prove
  // that the fault had an effect, so use the delay line.
  const isCountable = effect.delay !== undefined || !(effect.duplicate || effect.corrupt);
  if (
    isFirst &&
    isCountable &&
    (await runCommand('tc', netem).then(
      () => true,
      () => false,
    ))
  )
    return;
  const { tap } = devicesOf(lease);
  const command = delayLineCommand({
    device: tap,
    lines: [{ impairment: effect }],
    ruleset: delayLineRuleset(`${tableName(lease)}-line`, detour, tap),
    countersFile: countersFileOf(lease),
  });
  await lease.start({ name: DELAY_LINE, command, isCounted: true });
  const deadline = performance.now() + START_DEADLINE_MS;
  while (!runningOutput(lease).endsWith(DELAY_LINE_READY)) {
    if (performance.now() > deadline) {
      const text = `the delay line did not start within ${START_DEADLINE_MS / 1000} s`;
      throw new SkeinError('network-failed', text);
    }
    await sleep(POLL_MS);
  }
}

function runningOutput(lease: FaultLease): string {
  const { isRunning, output } = lease.companion(DELAY_LINE);
  if (isRunning) return output;
  const cause = output.replace(DELAY_LINE_READY, '').trim() || 'it was killed';
  const text = `the kernel has no netem (module sch_netem), and the delay line has ended: ${cause}`;
  throw new SkeinError('network-failed', text);
}

const countersFileOf = ({ directory }: FaultLease): string => `${directory}/delay-line.json`;

async function measureDelayLine(lease: FaultLease): Promise<Record<string, number>> {
  runningOutput(lease);
  // The file does not exist until the delay line has handled its first frame.
  const text = await readFile(countersFileOf(lease), 'utf8').catch(() => '{}');
  const counters = Object.entries(JSON.parse(text) as Record<string, number>);
  return Object.fromEntries(counters.filter(([, packets]) => packets > 0));
}

/**
 * Derives the counters from netem, which itself counts only drops. `packetsMatched` are the packets
 * that it may have duplicated or corrupted.
 */
function netemCounters(
  qdiscs: readonly Qdisc[],
  { delay, duplicate, corrupt }: Effect,
  entered: number,
): Record<string, number> {
  const netem = qdiscs.find(({ kind }) => kind === 'netem');
  if (netem === undefined) return {};
  const passed = Math.max(0, entered - netem.drops);
  return {
    packetsDropped: netem.drops,
    ...(delay ? { packetsDelayed: passed } : {}),
    ...(duplicate || corrupt ? { packetsMatched: passed } : {}),
  };
}

async function readQdiscs(device: string): Promise<readonly Qdisc[]> {
  return JSON.parse(await runCommand('tc', ['-s', '-j', 'qdisc', 'show', 'dev', device]));
}
