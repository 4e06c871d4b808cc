/**
 * Reads from the nodes' logs who led in which term. Unlike a status request, this does not depend
 * on how fast a node answers. The nodes must log at the level `info`, which is a lab's default.
 */

import { readFile } from 'node:fs/promises';
import type { HostPlan } from './plan.ts';

/** The times are those of the host's wall clock. */
export type LoggedTerm = {
  readonly term: number;
  readonly host: string;
  readonly gainedAt: string;
  /** Missing while the host leads, and also if its process was killed. */
  readonly lostAt?: string;
};

type LeadershipRecord = { readonly msg: string; readonly term: number; readonly time: string };

/** Returns the terms in which one of `hosts` led, the oldest first. */
export async function readTerms(hosts: readonly HostPlan[]): Promise<LoggedTerm[]> {
  const ofHosts = await Promise.all(
    hosts.map(async ({ name, dir }) =>
      termsIn(name, await readFile(`${dir}/skein.log`, 'utf8').catch(() => '')),
    ),
  );
  return ofHosts.flat().sort((a, b) => a.term - b.term);
}

/** Returns the terms in which `host` led according to its log. Pure. */
export function termsIn(host: string, log: string): LoggedTerm[] {
  const terms = new Map<number, LoggedTerm>();
  for (const line of log.split('\n')) {
    if (!line.includes('"leadership ')) continue;
    const { msg, term = 0, time = '' } = parseRecord(line);
    const gained = terms.get(term);
    if (msg === 'leadership gained') terms.set(term, { term, host, gainedAt: time });
    if (msg === 'leadership lost' && gained) terms.set(term, { ...gained, lostAt: time });
  }
  return [...terms.values()];
}

/** A killed process may have left an incomplete line. */
function parseRecord(line: string): Partial<LeadershipRecord> {
  try {
    return JSON.parse(line) as LeadershipRecord;
  } catch {
    return {};
  }
}
