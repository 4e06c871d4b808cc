/** Pings the candidates of each peer and device, measures the MTU of the one in use, and answers. */

import { randomBytes } from 'node:crypto';
import type { Clock, Timer } from '../../../../../src/lib/clock.ts';
import type { OwnKey } from '../keys.ts';
import { Candidates, type Offer } from './candidates.ts';
import { type Path, PathMtu } from './path-mtu.ts';
import {
  decodePing,
  encodePing,
  type PingKeys,
  type PingMessage,
  pingKeysOf,
  senderOf,
  tagOf,
} from './ping-format.ts';

/** One device of a peer. */
export type Target = {
  readonly name: string;
  readonly own: OwnKey;
  readonly publicKey: string;
  readonly known: readonly Offer[];
  /** True if the peer can be dialled, so that it sees this node's address from outside the NAT. */
  readonly isOutside: boolean;
  readonly isMetered: boolean;
  /** The name of the node that a relayed endpoint leads through. */
  readonly via: string | undefined;
  /** The largest MTU that this node's own link allows, for each kind of path. */
  readonly mtuMax: { readonly direct: number; readonly relayed: number };
};

export type PathFinderDeps = {
  readonly clock: Clock;
  readonly send: (datagram: Buffer, endpoint: string) => void;
  /** True for an endpoint that may lead to another machine without a tunnel. */
  readonly isUsable: (endpoint: string) => boolean;
  /** Called when a device should be configured again. */
  readonly changed: () => void;
};

type Session = {
  target: Target;
  readonly keys: PingKeys;
  readonly candidates: Candidates;
  readonly pathMtu: PathMtu;
  /** Our endpoint as this peer last saw it, if it is outside. */
  seenAs?: string;
  version: string;
  timer?: Timer | undefined;
};

const OUTER_ENDPOINTS_MAX = 2;
const NONCE_BYTES = 9;

const idOf = (name: string, generation: number): string => `${name} ${generation}`;
const newNonce = (): string => randomBytes(NONCE_BYTES).toString('base64');

export class PathFinder {
  readonly #deps: PathFinderDeps;
  #sessions = new Map<string, Session>();
  #byTag = new Map<string, Session>();
  /** By generation: our endpoints as peers outside see them, the latest first. */
  readonly #outer = new Map<number, readonly string[]>();

  constructor(deps: PathFinderDeps) {
    this.#deps = deps;
  }

  /** Replaces the targets. Without any, no timer is left. */
  setTargets(targets: readonly Target[]): void {
    const before = this.#sessions;
    for (const { timer } of before.values()) timer?.cancel();
    this.#sessions = new Map();
    for (const target of targets) {
      const id = idOf(target.name, target.own.generation);
      const session = renewed(before.get(id), target);
      if (session) this.#sessions.set(id, session);
    }
    const sessions = [...this.#sessions.values()];
    this.#byTag = new Map(sessions.map((session) => [tagOf(session.keys), session]));
    for (const generation of this.#outer.keys()) {
      if (!targets.some(({ own }) => own.generation === generation)) this.#outer.delete(generation);
    }
    for (const session of sessions) this.#advance(session);
  }

  /** Undefined if that device of the node is no target. */
  candidatesOf(
    name: string,
    generation: number,
  ): Pick<Candidates, 'choice' | 'direct'> | undefined {
    return this.#sessions.get(idOf(name, generation))?.candidates;
  }

  /**
   * The MTU of the endpoint in use; an estimate until it has been measured. Undefined without an
   * endpoint.
   */
  mtuOf(name: string, generation: number): number | undefined {
    const session = this.#sessions.get(idOf(name, generation));
    const path = session && pathOf(session);
    return path && Math.min(path.mtuMax, session.pathMtu.mtu ?? path.mtuMax);
  }

  /** Tries all candidates anew, because this node's outer address has changed. */
  search(): void {
    for (const session of this.#sessions.values()) {
      session.candidates.search(this.#deps.clock.monotonicMs());
      session.pathMtu.restart();
      this.#advance(session);
    }
  }

  /** Handles a received datagram. Ignores any that is not from a target. */
  receive(datagram: Buffer, from: string): void {
    const session = this.#byTag.get(senderOf(datagram));
    const message = session && decodePing(session.keys, datagram);
    if (session === undefined || message === undefined) return;
    const { clock, isUsable } = this.#deps;
    const { candidates, target } = session;
    const mayAnswer = isUsable(from) || target.known.some(({ endpoint }) => endpoint === from);
    if ('probe' in message) {
      if (mayAnswer) this.#send(session, { echo: message.probe, mtu: message.mtu }, from);
    } else if ('echo' in message) {
      session.pathMtu.takeEcho({ nonce: message.echo, mtu: message.mtu }, clock.monotonicMs());
    } else if ('ping' in message) {
      if (!mayAnswer) return;
      this.#send(session, { pong: message.ping, seenAs: from }, from);
      const told = message.outer.slice(0, OUTER_ENDPOINTS_MAX).filter(isUsable);
      candidates.offer(
        'told',
        told.map((endpoint) => ({ endpoint, kind: 'observed' })),
      );
      candidates.hear(from);
    } else {
      const asked = candidates.takePong(message.pong, clock.monotonicMs());
      if (asked && asked.kind !== 'relayed') this.#noteSeenAs(session, message.seenAs);
    }
    this.#advance(session);
  }

  #noteSeenAs(session: Session, seenAs: string): void {
    const { target, seenAs: before } = session;
    // A peer on our own network sees our own address, which is not usable.
    if (!target.isOutside || seenAs === before || !this.#deps.isUsable(seenAs)) return;
    session.seenAs = seenAs;
    const { generation } = target.own;
    const known = this.#outer.get(generation) ?? [];
    if (known.includes(seenAs)) return;
    const others = known.filter((one) => one !== before);
    this.#outer.set(generation, [seenAs, ...others].slice(0, OUTER_ENDPOINTS_MAX));
    // Search only if this is our first outer endpoint, or this peer saw a different one before.
    // Behind symmetric NAT each further peer sees another port, which does not mean that our
    // address has changed.
    if (before !== undefined || known.length === 0) this.search();
  }

  #advance(session: Session): void {
    const { clock, changed } = this.#deps;
    const { candidates, target } = session;
    const nowMs = clock.monotonicMs();
    const { pings, nextMs: nextPingMs } = candidates.takePings(nowMs, newNonce);
    const outer = this.#outer.get(target.own.generation) ?? [];
    for (const { endpoint, nonce } of pings) this.#send(session, { ping: nonce, outer }, endpoint);
    const nextMs = Math.min(nextPingMs, this.#probe(session, nowMs));
    session.timer?.cancel();
    session.timer = Number.isFinite(nextMs)
      ? clock.after(Math.max(1, nextMs - nowMs), () => this.#advance(session))
      : undefined;
    const version = versionOf(session);
    if (session.version === version) return;
    session.version = version;
    changed();
  }

  /** Sends the probes that are due, and returns when the next are. */
  #probe(session: Session, nowMs: number): number {
    const { state, endpoint = '' } = session.candidates.choice ?? {};
    const path = state === 'confirmed' || state === 'asked' ? pathOf(session) : undefined;
    const { probes, nextMs } = session.pathMtu.takeProbes(path, nowMs, newNonce);
    for (const { nonce, mtu } of probes) this.#send(session, { probe: nonce, mtu }, endpoint);
    return nextMs;
  }

  #send({ keys, target }: Session, message: PingMessage, endpoint: string): void {
    this.#deps.send(encodePing(keys, target.own.generation % 2, message), endpoint);
  }
}

const versionOf = ({ candidates, pathMtu }: Pick<Session, 'candidates' | 'pathMtu'>): string =>
  `${candidates.version} ${pathMtu.mtu}`;

function pathOf({ candidates: { choice }, target }: Session): Path | undefined {
  if (choice === undefined) return undefined;
  const { via, mtuMax, isMetered } = target;
  return choice.kind === 'relayed'
    ? { id: `via ${via}`, mtuMax: mtuMax.relayed, isMetered }
    : { id: choice.endpoint, mtuMax: mtuMax.direct, isMetered };
}

/**
 * Returns the former session if both keys are unchanged, and otherwise a new one. Undefined if the
 * keys are unusable.
 */
function renewed(former: Session | undefined, target: Target): Session | undefined {
  const isSame =
    former?.target.publicKey === target.publicKey &&
    former.target.own.publicKey === target.own.publicKey;
  const keys = isSame ? former.keys : pingKeysOf(target.own, target.publicKey);
  if (keys === undefined) return undefined;
  const candidates = isSame ? former.candidates : new Candidates();
  candidates.isMetered = target.isMetered;
  candidates.offer('known', target.known);
  if (isSame) return Object.assign(former, { target });
  const pathMtu = new PathMtu();
  return { target, keys, candidates, pathMtu, version: versionOf({ candidates, pathMtu }) };
}
