/** Dials the addresses of a hub with staggered starts, as in RFC 8305; the first handshake wins. */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { DialOptions } from '../../contracts/fleet-transport.ts';
import { abortError, sleep, withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { parsePort } from '../../lib/ip.ts';
import { findingOf, isOtherKey } from '../dial-failure.ts';
import type { Handshaker, Wire } from './handshake.ts';
import type { FleetLimits } from './limits.ts';

type Components = {
  readonly clock: Clock;
  readonly limits: FleetLimits;
  readonly handshaker: Handshaker;
};

type Target = Pick<DialOptions, 'addresses' | 'peerId' | 'onOtherKey' | 'signal'>;

/** Rejects with peer-unreachable, which names each address and its finding, or with aborted. */
export async function dialFirst(components: Components, target: Target): Promise<Wire> {
  const { clock, limits } = components;
  const decided = new AbortController();
  const signal = AbortSignal.any([target.signal, decided.signal]);
  const attempts: Promise<void>[] = [];
  const failures: string[] = [];
  let winner: Wire | undefined;
  for (const [at, address] of target.addresses.entries()) {
    if (signal.aborted) break;
    const attempt = dialOne(components, address, { ...target, signal }).then(
      (wire) => {
        if (signal.aborted) wire.socket.destroy();
        else winner = wire;
        decided.abort();
      },
      (error: Error) => {
        failures[at] = `${address}: ${error.message}`;
      },
    );
    attempts.push(attempt);
    await Promise.race([attempt, sleep(limits.dialHeadStartMs, clock, signal).catch(() => {})]);
  }
  await Promise.all(attempts);
  decided.abort();
  if (winner !== undefined) return winner;
  if (target.signal.aborted) throw abortError(target.signal);
  const text = failures.join('; ') || 'no address is known';
  throw new SkeinError('peer-unreachable', text, { retryable: true });
}

async function dialOne(components: Components, address: string, target: Target): Promise<Wire> {
  const { clock, limits, handshaker } = components;
  const socket = connectTo(address, limits);
  let isAccepted = false;
  const work = async (signal: AbortSignal): Promise<Wire> => {
    await once(socket, 'connect', { signal });
    isAccepted = true;
    return handshaker.initiate(socket, target.peerId);
  };
  try {
    const { signal } = target;
    return await withDeadline(work, { deadlineMs: limits.dialMs, clock, what: 'the dial', signal });
  } catch (cause) {
    socket.destroy();
    if (isOtherKey(cause)) target.onOtherKey?.(address);
    throw new Error(findingOf(cause, isAccepted), { cause });
  }
}

/** A name is resolved at every dial, by the host's resolver. */
function connectTo(address: string, limits: FleetLimits): Socket {
  const [, ipv6, name, digits = ''] = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(address) ?? [];
  const [host, port] = [ipv6 ?? name, parsePort(digits)];
  if (host === undefined || port === undefined) throw new Error('it is not of the form host:port');
  // When a name has several addresses, Node.js by default moves on to the next address before a
  // satellite link has had time to answer.
  const autoSelectFamilyAttemptTimeout = limits.dialHeadStartMs;
  return connect({ host, port, noDelay: true, autoSelectFamilyAttemptTimeout });
}
