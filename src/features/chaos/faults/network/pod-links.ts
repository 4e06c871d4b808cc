/**
 * Assigns lanes (a pod's link in one direction) to pods, and lets their frames bypass the tc filter
 * of the CNI plugin `bandwidth`, which would take them before nftables sees them.
 */

import { readFile, rename, writeFile } from 'node:fs/promises';
import type { Command, FaultLease } from '../../../../faults/types.ts';
import { invariant } from '../../../../lib/invariant.ts';
import { runCommand } from '../../../../lib/linux/command.ts';
import { LANES_MAX, type Lane } from './diversion.ts';
import { type Match, podsOn } from './placement.ts';

/** An entry of `ip -j link show`. */
export type Link = { readonly ifname: string; readonly altnames?: readonly string[] };

type Filter = { readonly options?: { readonly actions?: readonly { readonly to_dev?: string }[] } };

/** The name prefix of the devices that the `bandwidth` plugin creates. */
const LIMITER_PREFIX = 'bwp';
const BYPASS = 'bypass-';

export async function readLinks(): Promise<readonly Link[]> {
  return JSON.parse(await runCommand('ip', ['-j', 'link', 'show']));
}

/**
 * Returns an undo command that runs `remove` only if `find` succeeds. Both go through a shell
 * unquoted, so they must contain no user input.
 */
export function unlessGone(find: readonly string[], remove: readonly string[]): Command {
  return ['sh', '-c', `! ${find.join(' ')} || ${remove.join(' ')}`];
}

/**
 * Returns the lanes that the matches need. An existing lane keeps its number, so that frames
 * already in the detour return to the right link.
 */
export async function assignLanes(lease: FaultLease, matches: readonly Match[]): Promise<Lane[]> {
  const file = `${lease.directory}/lanes.json`;
  const former: readonly Lane[] = JSON.parse(await readFile(file, 'utf8').catch(() => '[]'));
  const hasLimiters = (await readLinks()).some(({ ifname }) => ifname.startsWith(LIMITER_PREFIX));
  const used = new Set(former.map(({ number }) => number));
  const lanes: Lane[] = [];
  for (const side of ['sent', 'received'] as const) {
    // Odd numbers are for `sent` and even ones for `received`. A number must never change sides,
    // because its tc filters are only replaced, never deleted.
    let number = side === 'sent' ? 1 : 2;
    for (const { link } of podsOn(matches, side)) {
      const known = former.find((lane) => lane.side === side && lane.link === link);
      if (known) {
        lanes.push(known);
        continue;
      }
      while (used.has(number)) number += 2;
      invariant(number <= LANES_MAX, 'a node has fewer pods than lanes', { number });
      used.add(number);
      const limiter = side === 'sent' && hasLimiters ? await limiterOf(link) : undefined;
      lanes.push({ number, side, link, ...(limiter ? { limiter } : {}) });
    }
  }
  await writeFile(`${file}.new`, JSON.stringify(lanes));
  await rename(`${file}.new`, file);
  return lanes;
}

/**
 * Removes the bypasses of pods that no longer have a lane, so that the plugin gets their frames.
 */
export async function dropStaleBypasses(lease: FaultLease, lanes: readonly Lane[]): Promise<void> {
  const wanted = new Set(lanes.flatMap(({ link, limiter }) => (limiter ? [BYPASS + link] : [])));
  for (const name of await lease.names()) {
    if (name.startsWith(BYPASS) && !wanted.has(name)) await lease.revert(name);
  }
}

/** Adds a tc filter that passes every frame, ahead of the plugin's filter (handle 800::800). */
export async function addBypasses(
  lease: FaultLease,
  lanes: readonly Lane[],
  slot: number,
): Promise<void> {
  const handle = `800::${(slot + 1).toString(16)}`;
  for (const { link } of lanes.filter(({ limiter }) => limiter !== undefined)) {
    const place = ['dev', link, 'parent', 'ffff:'];
    const filter = [...place, 'pref', '1', 'handle', handle, 'protocol', 'all', 'u32'];
    await lease.change({
      name: BYPASS + link,
      apply: ['tc', 'filter', 'replace', ...filter, 'match', 'u32', '0', '0', 'flowid', '1:1'],
      undo: unlessGone(
        ['tc', 'filter', 'show', ...place, '|', 'grep', '-qw', handle],
        ['tc', 'filter', 'del', ...filter],
      ),
    });
  }
}

async function limiterOf(link: string): Promise<string | undefined> {
  const filters: readonly Filter[] = JSON.parse(
    await runCommand('tc', ['-j', 'filter', 'show', 'dev', link, 'ingress']),
  );
  return filters
    .flatMap(({ options }) => options?.actions ?? [])
    .map((action) => action.to_dev)
    .find((device) => device?.startsWith(LIMITER_PREFIX));
}
