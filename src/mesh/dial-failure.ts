/**
 * Dials a peer and diagnoses why a dial failed. The diagnosis is shown in the peer's path (see
 * paths.ts) and in the error of a failed join.
 */

import type { Connection, Libp2p } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import { messageOf, SkeinError } from '../lib/errors.ts';

/**
 * `timeout`: no answer to the first packet. `closed` and `silent`: TCP connected, and then the other side
 * closed the connection or said nothing. `other-node` has another key; `other-service` is no Skein node.
 */
type Obstacle =
  | 'refused'
  | 'timeout'
  | 'no-route'
  | 'unknown-name'
  | 'closed'
  | 'silent'
  | 'other-node'
  | 'other-service';

type Diagnosis = {
  readonly finding: string;
  /** Advice for the operator of a machine that cannot join. */
  readonly remedy: string;
  /** True if a member that is merely busy fails in this way too. */
  readonly mayPass?: true;
};

const DIAGNOSES: Readonly<Record<Obstacle, Diagnosis>> = {
  refused: {
    finding: 'the connection is refused',
    remedy: 'start Skein on that machine, or let its firewall or router accept the port',
  },
  timeout: {
    finding: 'the connection times out',
    remedy:
      'open the port outbound from this machine and inbound to that one (firewall, security group, ' +
      'port forwarding); this machine needs no open port',
    mayPass: true,
  },
  'no-route': {
    finding: 'there is no route to the host',
    remedy:
      'check that the machine is up and that its firewall accepts the port; from another network, ' +
      'use a token of a member whose --advertise-address this machine can reach',
  },
  'unknown-name': {
    finding: 'the name cannot be resolved',
    remedy: 'check the DNS servers of this machine',
    mayPass: true,
  },
  closed: {
    finding: 'the connection is accepted and then closed',
    remedy: 'check that the port leads to Skein, and that no proxy is in between',
    mayPass: true,
  },
  silent: {
    finding: 'the connection is accepted and then not answered',
    remedy: 'check that the port leads to Skein, and that no proxy is in between',
    mayPass: true,
  },
  'other-node': {
    finding: 'another Skein node answers',
    remedy:
      'use a new token, since the node at that address is not the one that this token names (as ' +
      'after a recovery or a reset); from another network, take the token from a member whose ' +
      '--advertise-address this machine can reach',
  },
  'other-service': {
    finding: 'something answers that is not Skein',
    remedy: 'check that the port leads to Skein, and that no proxy is in between',
  },
};

/** Maps the `code` of a Node.js socket error to its obstacle. */
const OBSTACLES: Readonly<Record<string, Obstacle>> = {
  ECONNREFUSED: 'refused',
  ETIMEDOUT: 'timeout',
  EHOSTUNREACH: 'no-route',
  ENETUNREACH: 'no-route',
  ENOTFOUND: 'unknown-name',
  EAI_AGAIN: 'unknown-name',
  ECONNRESET: 'closed',
  EPIPE: 'closed',
};

/**
 * Returns the diagnoses whose findings appear in an error message. They are matched by text,
 * because a diagnosis does not survive when an error is passed between threads.
 */
export function diagnosesIn(text: string): readonly Diagnosis[] {
  return Object.values(DIAGNOSES).filter(({ finding }) => text.includes(finding));
}

/**
 * Dials `addresses` in turn. Without `force` an open direct connection is returned instead. Rejects with
 * peer-unreachable, whose message names the addresses and the finding.
 */
export async function dialDirectly(
  host: Libp2p,
  addresses: readonly Multiaddr[],
  options: { readonly signal: AbortSignal; readonly force?: boolean },
): Promise<Connection> {
  let isAccepted = false;
  const onProgress = ({ type }: { readonly type: string }): void => {
    isAccepted ||= type === 'upgrader:encrypt-outbound-connection';
  };
  try {
    return await host.dial([...addresses], { ...options, onProgress });
  } catch (cause) {
    const errors: unknown[] = cause instanceof AggregateError ? cause.errors : [cause];
    const obstacles = errors.map((error) => obstacleOf(error, isAccepted));
    const obstacle = obstacles.find((one) => one?.startsWith('other-')) ?? obstacles[0];
    const finding = obstacle === undefined ? messageOf(cause) : DIAGNOSES[obstacle].finding;
    const text = `TCP ${addresses.map(hostAndPort).join(', ')}: ${finding}`;
    throw new SkeinError('peer-unreachable', text, { cause, retryable: true });
  }
}

/**
 * Describes why one dial failed. `isAccepted` is true if the TCP connection had been established.
 */
export function findingOf(error: unknown, isAccepted: boolean): string {
  const obstacle = obstacleOf(error, isAccepted);
  return obstacle === undefined ? messageOf(error) : DIAGNOSES[obstacle].finding;
}

/** True if a handshake failed because the other side proved another key than the expected one. */
export const isOtherKey = (error: unknown): boolean => obstacleOf(error, true) === 'other-node';

/** True if a dial has authenticated the peer, and the peer table has closed it at once. */
export const isClosedByUs = (error: unknown): boolean =>
  (error as Error | undefined)?.name === 'ConnectionClosedError';

/**
 * Classifies a dial error. Handshake errors are matched by their text, because libp2p wraps them
 * all in one class and keeps only the message.
 */
function obstacleOf(error: unknown, isAccepted: boolean): Obstacle | undefined {
  const { code = '', name = '' } = (error ?? {}) as { code?: string; name?: string };
  const known = OBSTACLES[code];
  if (known !== undefined) return known;
  const text = `${name} ${messageOf(error)}`;
  const isLate = code === 'deadline-exceeded' || /Timeout|Abort|timed out|was aborted/.test(text);
  if (!isAccepted) return isLate ? 'timeout' : undefined;
  if (/does not match expected|Can not dial self/.test(text)) return 'other-node';
  if (isLate) return 'silent';
  return /newline|too long|too large|could not negotiate/i.test(text) ? 'other-service' : 'closed';
}

function hostAndPort(address: Multiaddr): string {
  const [host, port] = address.getComponents();
  return `${host?.name === 'ip6' ? `[${host.value}]` : host?.value}:${port?.value}`;
}
