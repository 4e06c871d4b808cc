/**
 * The advice for two machines without a witness, as `skein up`, `status`, `doctor` and the console give
 * it. It is no fault, so it changes no exit code. Pure.
 */

import type { NodeStatusReport } from './types.ts';

export type Advice = {
  readonly cause: string;
  readonly remedies: readonly { readonly text: string; readonly command: string }[];
};

type Cluster = Pick<NodeStatusReport, 'role' | 'members' | 'witnesses'>;

/**
 * Returns the advice if the cluster has two replicas and no witness. Undefined otherwise, and on a
 * worker, which does not know about witnesses.
 */
export function twoMachinesAdvice({ role, members, witnesses = [] }: Cluster): Advice | undefined {
  const replicas = members.filter(
    (one) => one.role !== 'worker' && one.role !== 'untrusted-worker',
  );
  if (role === 'worker' || replicas.length !== 2 || witnesses.length > 0) return undefined;
  const voters = replicas.filter((one) => one.role === 'voter').map(({ node }) => node);
  return {
    cause: `Two machines have no witness: if ${voters.join(' or ') || 'the voter'} fails, all writes stop until it returns or you run skein recover on the other`,
    remedies: [
      { text: 'Create a token for a witness', command: 'skein token create --role witness' },
      {
        text: 'Run the witness on a third device, such as a NAS or a router',
        command: 'skein join --witness <token>',
      },
    ],
  };
}

/** Returns a line for each remedy. */
export const remedyLines = ({ remedies }: Advice): string[] =>
  remedies.map(({ text, command }) => `${text}: ${command}`);
