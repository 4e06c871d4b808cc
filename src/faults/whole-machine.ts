/** Tells a machine from a container or lab host, whose clock, disk and kernel are not its own. */

import { existsSync, readlinkSync } from 'node:fs';
import { SkeinError } from '../lib/errors.ts';
import { readText } from './lease-files.ts';
import { unitOf } from './units.ts';

/** The FIFO through which a lab host asks the lab to restart it. Only lab hosts have it. */
export const POWER_SWITCH = '/run/skein-lab-power';

export type MachineFacts = {
  /** The link targets in /proc/self/ns; empty if they cannot be read. */
  readonly namespaces: Readonly<Record<'pid' | 'user' | 'net', string>>;
  readonly init: { readonly name: string; readonly net: string };
  readonly hasSystemd: boolean;
  /** Those of MARKERS that exist. Only containers and lab hosts have these files. */
  readonly markers: readonly string[];
};

/** The kernel's initial namespaces have fixed inode numbers (include/linux/proc_ns.h). */
const FIRST = { pid: 'pid:[4026531836]', user: 'user:[4026531837]' } as const;
const MARKERS = [POWER_SWITCH, '/.dockerenv', '/run/.containerenv', '/run/systemd/container'];

/** Returns the first reason to doubt that this is a whole machine, or undefined. Pure. */
export function whyNoWholeMachine(facts: MachineFacts): string | undefined {
  const { namespaces, init, markers } = facts;
  if (markers.length > 0) return `it has ${markers[0]}`;
  if (namespaces.pid !== FIRST.pid) return 'it is in a pid namespace';
  if (namespaces.user !== FIRST.user) return 'it is in a user namespace';
  if (init.name !== 'systemd' || !facts.hasSystemd) return 'its init is not systemd';
  if (namespaces.net === '' || namespaces.net !== init.net) return 'it is in a network namespace';
  return undefined;
}

/** Throws prerequisite-missing unless this process is sure to run on a whole machine. */
export function requireWholeMachine(): void {
  const why = whyNoWholeMachine(observeMachine());
  if (why !== undefined) throw refusal(why);
}

/**
 * Like `requireWholeMachine`, but `pid` must also be a systemd service. That excludes a node that a
 * test or a person has started directly.
 */
export async function requireServiceOnMachine(pid: number): Promise<void> {
  requireWholeMachine();
  if ((await unitOf(pid)) === undefined) throw refusal('Skein is not a service of systemd');
}

export const isLabHost = (): boolean => existsSync(POWER_SWITCH);

function observeMachine(): MachineFacts {
  const own = (name: string) => linkOf(`/proc/self/ns/${name}`);
  return {
    namespaces: { pid: own('pid'), user: own('user'), net: own('net') },
    init: { name: readText('/proc/1/comm').trim(), net: linkOf('/proc/1/ns/net') },
    hasSystemd: existsSync('/run/systemd/system'),
    markers: MARKERS.filter((path) => existsSync(path)),
  };
}

function refusal(why: string): SkeinError {
  const text = isLabHost()
    ? 'this lab has no faults of disk and clock; start one that has with: skein lab up --faults'
    : `this action needs a whole machine on which Skein runs as a service (skein up --service), and this node may share its kernel: ${why}`;
  return new SkeinError('prerequisite-missing', text);
}

function linkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return '';
  }
}
