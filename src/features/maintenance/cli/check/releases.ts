/** Finds out which release each node and witness runs. Pure. */

import type { MemberStatus, NodeStatusReport } from '../../../../control/types.ts';

export type Machine = {
  readonly name: string;
  readonly role: 'replica' | 'worker' | 'untrusted-worker' | 'witness';
  /** Absent if the machine has not reported its version, as while it is down. */
  readonly release?: string;
};

type Status = Pick<NodeStatusReport, 'node' | 'version' | 'level' | 'members' | 'witnesses'>;

/** Release 0.4.0 reports the version 0.3.0. It is the first release with this feature level. */
const LEVEL_OF_040 = 4;

/** Returns the nodes and witnesses, sorted by name. */
export function machinesOf(status: Status): Machine[] {
  const witnesses = (status.witnesses ?? []).map((one) => ({ ...one, role: 'witness' as const }));
  return [...status.members, ...witnesses]
    .map((member) => {
      const role = roleOf(member.role);
      const version = member.node === status.node ? status.version : member.version;
      // Release 0.3.0 has neither workers nor witnesses.
      const hasLevel4 = role !== 'replica' || (member.levels?.max ?? status.level) >= LEVEL_OF_040;
      const release = version === '0.3.0' && hasLevel4 ? '0.4.0' : version;
      return { name: member.node, role, ...(release && { release }) };
    })
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}

/**
 * Compares two releases, for `Array.sort`. Only the first two numbers count, because a release such
 * as 0.5.1 has the notes of 0.5.0.
 */
export function compareReleases(a: string, b: string): number {
  const [majorA = 0, minorA = 0] = a.split('.').map((part) => Number.parseInt(part, 10));
  const [majorB = 0, minorB = 0] = b.split('.').map((part) => Number.parseInt(part, 10));
  return majorA - majorB || minorA - minorB;
}

/** True if the machine runs `release` or an earlier one, or if its release is unknown. */
export function mayRun(machine: Machine, release: string): boolean {
  return machine.release === undefined || compareReleases(machine.release, release) <= 0;
}

function roleOf(role: MemberStatus['role'] | 'witness'): Machine['role'] {
  return role === 'voter' || role === 'learner' || role === 'member' ? 'replica' : role;
}
