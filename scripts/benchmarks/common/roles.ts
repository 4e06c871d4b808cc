/** Finds the Raft leader, voters and learners of a lab. */

import { labStatus } from '../../../src/lab/index.ts';

/** Names of hosts. `voters` does not include the leader. */
export type Roles = {
  readonly leader: string;
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly term: number;
};

/** The roles as the leader knows them. Throws if there is none. */
export async function rolesOf(lab: string): Promise<Roles> {
  const { hosts } = await labStatus(lab);
  const status = hosts.find(({ status }) => status?.role === 'leader')?.status;
  if (status === undefined) throw new Error(`lab ${lab} has no leader`);
  const others = status.members.filter(({ node }) => node !== status.node);
  return {
    leader: status.node,
    voters: others.filter(({ role }) => role === 'voter').map(({ node }) => node),
    learners: others.filter(({ role }) => role !== 'voter').map(({ node }) => node),
    term: status.term,
  };
}

/** Throws if there was an election since `roles` were read: figures by role would be wrong. */
export async function checkRoles(lab: string, roles: Roles): Promise<void> {
  const { term } = await rolesOf(lab);
  if (term !== roles.term) throw new Error(`lab ${lab} elected a leader during the measurement`);
}
