/** Faults of a lab's links: cut in both directions or one, slow, lossy, with a wrong MTU. */

import { signalProcess } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { ensureDelayLine, stopDelayLine } from './delay.ts';
import { attachmentOf } from './nat-plan.ts';
import { applyCuts } from './network.ts';
import { type HostPlan, hostOf } from './plan.ts';
import { type LabSession, onLab } from './session.ts';
import type { DelayRule, LabState } from './state.ts';
import { applyMtus } from './wrong-mtu.ts';

type LinkCuts = Required<Pick<LabState, 'cuts' | 'oneWayCuts'>>;

export type LabCutOptions = {
  /** Drop only frames from `a` to `b`. Default: both ways. */
  readonly oneWay?: boolean;
};

/** Every IPv4 host must accept packets of this size. */
const MTU_MIN = 576;
const LINK_MTU = 1500;

/** Cuts the link between two hosts, in both directions or in one. */
export async function labCut(
  name: string,
  [a, b]: readonly [string, string],
  { oneWay = false }: LabCutOptions = {},
): Promise<void> {
  await onLab(name, async (lab) => {
    const pair = [hostOf(lab.plan, a).name, hostOf(lab.plan, b).name] as const;
    const { cuts, oneWayCuts } = cutsOf(lab);
    await setCuts(
      lab,
      oneWay ? { cuts, oneWayCuts: [...oneWayCuts, pair] } : { cuts: [...cuts, pair], oneWayCuts },
    );
  });
}

/** Partitions a host from every other host; the machine itself still reaches it. */
export async function labIsolate(name: string, hostName: string): Promise<void> {
  await onLab(name, async (lab) => {
    const host = hostOf(lab.plan, hostName);
    const others = lab.plan.hosts.filter((other) => other !== host);
    const { cuts, oneWayCuts } = cutsOf(lab);
    const all = [...cuts, ...others.map((other) => [host.name, other.name] as const)];
    await setCuts(lab, { cuts: all, oneWayCuts });
  });
}

/**
 * Delays (and drops a share of) the frames between two hosts, both ways; 0 ms and 0 % remove the
 * rule.
 */
export async function labDelay(name: string, rule: DelayRule): Promise<void> {
  await onLab(name, async (lab) => {
    const a = hostOf(lab.plan, rule.a).name;
    const b = hostOf(lab.plan, rule.b).name;
    if (a === b) throw new SkeinError('config-invalid', `${a} has no link to itself`);
    if (attachmentOf(hostOf(lab.plan, a)) === attachmentOf(hostOf(lab.plan, b))) {
      const text = `${a} and ${b} are behind one NAT router; only links that leave it can be delayed`;
      throw new SkeinError('config-invalid', text);
    }
    await setDelays(lab, replaceRule(lab.state.delays, { ...rule, a, b }));
  });
}

/** Makes the host's port lose all IP packets of more than `bytes`, in both directions. */
export async function setMtu(lab: LabSession, host: HostPlan, bytes: number): Promise<void> {
  if (!(Number.isInteger(bytes) && bytes >= MTU_MIN && bytes < LINK_MTU)) {
    const text = `a wrong MTU is ${MTU_MIN} to ${LINK_MTU - 1} bytes, not ${bytes}`;
    throw new SkeinError('config-invalid', `${text}; skein lab heal restores the right one`);
  }
  const mtus = { ...lab.state.mtus, [host.name]: bytes };
  // Saved first, so that `heal` also undoes a command that was interrupted.
  await lab.save({ mtus });
  await applyMtus(lab.plan, mtus);
}

/** Removes all cuts, delays and wrong MTUs. */
export async function healLinks(lab: LabSession): Promise<void> {
  if (hasWrongMtu(lab)) {
    await applyMtus(lab.plan, {});
    await lab.save({ mtus: {} });
  }
  await setDelays(lab, []);
  await setCuts(lab, { cuts: [], oneWayCuts: [] });
}

/** Returns each pair once, in whatever order it was named. Pure. */
export function distinctPairs(cuts: LabState['cuts']): LabState['cuts'] {
  const unique = new Map(cuts.map((pair) => [[...pair].sort().join(' '), pair]));
  return [...unique.values()];
}

/** Returns the pairs of sender and receiver whose frames are dropped, each once. Pure. */
export function droppedDirections({ cuts, oneWayCuts }: LinkCuts): LabState['cuts'] {
  const both = cuts.flatMap(([a, b]) => [[a, b] as const, [b, a] as const]);
  const unique = new Map([...both, ...oneWayCuts].map((pair) => [pair.join(' '), pair]));
  return [...unique.values()];
}

/**
 * Returns `rules` with `rule` in place of that of the same link; without it when it has no effect.
 * Pure.
 */
export function replaceRule(rules: readonly DelayRule[], rule: DelayRule): readonly DelayRule[] {
  const link = [rule.a, rule.b].sort().join(' ');
  const others = rules.filter(({ a, b }) => [a, b].sort().join(' ') !== link);
  return rule.delayMs > 0 || rule.lossPercent > 0 ? [...others, rule] : others;
}

/** Applies the links' faults again after a host was connected, or the switch was created again. */
export async function restoreFaults(lab: LabSession): Promise<void> {
  await applyCuts(lab.plan, droppedDirections(cutsOf(lab)));
  const { delays, mtus = {} } = lab.state;
  if (hasWrongMtu(lab)) await applyMtus(lab.plan, mtus);
  if (delays.length > 0) await setDelays(lab, delays);
}

/** Stops the delay line when a lab is removed; the switch may be gone already. */
export async function endFaults(lab: LabSession): Promise<void> {
  await stopDelayLine(lab.plan).catch(() => {});
  await signalProcess(lab.state.delayLine, 'SIGKILL');
}

const hasWrongMtu = ({ state: { mtus = {} } }: LabSession): boolean => Object.keys(mtus).length > 0;

const cutsOf = ({ state: { cuts, oneWayCuts = [] } }: LabSession): LinkCuts => ({
  cuts,
  oneWayCuts,
});

async function setCuts(lab: LabSession, { cuts, oneWayCuts }: LinkCuts): Promise<void> {
  const distinct = { cuts: distinctPairs(cuts), oneWayCuts };
  await applyCuts(lab.plan, droppedDirections(distinct));
  await lab.save(distinct);
  // Delayed frames bypass the bridge and its cuts, so the delay rules must be rebuilt to leave out
  // the directions that are now cut.
  if (lab.state.delays.length > 0) await setDelays(lab, lab.state.delays);
}

async function setDelays(lab: LabSession, delays: readonly DelayRule[]): Promise<void> {
  await lab.save({ delays });
  const delayLine = await ensureDelayLine(lab.plan, delays, droppedDirections(cutsOf(lab)));
  await lab.save({ delayLine });
}
