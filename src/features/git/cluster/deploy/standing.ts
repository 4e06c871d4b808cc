/** Derives the conditions of a GitRepository from the state of its commits. Pure. */

import type { Trouble } from '../../../../extension/releases/health.ts';
import { printable } from '../../checkout/checkout-error.ts';
import type { GitStatus } from '../../kinds/git-repository.ts';
import { shortId } from '../source.ts';

/** The state of a commit or a fetch. The message of a fault is `what is wrong; what to do`. */
export type Standing = {
  readonly state: 'ready' | 'waiting' | 'fault';
  readonly reason: string;
  readonly message: string;
};

export type Observed = Pick<GitStatus, 'fetched' | 'fetchFailure'> & {
  /** The digest of the present spec and keys, from `inputsOf`. */
  readonly inputs: string;
  /** What keeps the fetched commit from being applied. */
  readonly obstacle: Standing | undefined;
  /** The state of the applied commit. */
  readonly running: Standing | undefined;
};

export type Verdict = {
  readonly type: 'Ready' | 'Healthy';
  readonly status: 'True' | 'False' | 'Unknown';
  readonly reason: string;
  readonly message: string;
};

const MESSAGE_CHARACTERS_MAX = 1500;
/** How much of the end of a long message is kept, since the remedy is there. */
const TAIL_CHARACTERS = 400;
const HEALTHY_IF = { ready: 'True', waiting: 'Unknown', fault: 'False' } as const;

export const waiting = (reason: string, message: string): Standing => ({
  state: 'waiting',
  reason,
  message,
});

export const fault = (reason: string, problem: string, remedy: string): Standing => ({
  state: 'fault',
  reason,
  message: `${problem}; ${remedy}`,
});

export const faultOf = ({ reason, message, remedy }: Trouble): Standing =>
  fault(reason, message, remedy);

/** The conditions while `spec.suspend` is set. Both are Unknown, since nothing is observed. */
export const SUSPENDED: readonly Verdict[] = (['Ready', 'Healthy'] as const).map((type) => ({
  type,
  status: 'Unknown',
  reason: 'Suspended',
  message: 'nothing is fetched, applied or repaired while spec.suspend is set',
}));

/**
 * Ready means that the newest known commit is applied and works. Healthy means that nobody needs to
 * act. They differ while a commit is being fetched, waits for a dependency or is being applied, and
 * while the server is unreachable.
 */
export function verdictsOf(observed: Observed): Verdict[] {
  const { fetched, fetchFailure, inputs, obstacle, running } = observed;
  const failure: Standing | undefined = fetchFailure && { state: 'fault', ...fetchFailure };
  const isBehind = fetched?.inputs !== inputs || fetchFailure?.tip !== undefined;
  const fetching = failure ?? waiting('Fetching', 'it waits for the server');
  const all = [isBehind && fetching, obstacle, running].filter((one) => typeof one === 'object');
  const ready = all.find(isFault) ?? all[0] ?? fetching;
  const healthy = isFault(ready) ? ready : (failure ?? ready);
  return [
    verdict('Ready', ready.state === 'ready' ? 'True' : 'False', ready),
    verdict('Healthy', HEALTHY_IF[healthy.state], healthy),
  ];
}

/** Prefixes the message with the short id of the commit that it is about. */
export const ofCommit = (commit: string, standing: Standing): Standing => ({
  ...standing,
  message: `${shortId(commit)}: ${standing.message}`,
});

/** Makes one line of limited length from a text that may quote a repository. */
export function forStatus(text: string): string {
  const cut = MESSAGE_CHARACTERS_MAX - TAIL_CHARACTERS;
  const short =
    text.length > MESSAGE_CHARACTERS_MAX
      ? `${text.slice(0, cut)} ... ${text.slice(-TAIL_CHARACTERS)}`
      : text;
  return printable(short, short.length);
}

const isFault = ({ state }: Standing): boolean => state === 'fault';

function verdict(type: Verdict['type'], status: Verdict['status'], standing: Standing): Verdict {
  return { type, status, reason: standing.reason, message: forStatus(standing.message) };
}
