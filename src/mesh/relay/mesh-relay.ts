/**
 * The mesh thread's side of a RelayedMesh: carries out the calls of the thread that uses the mesh,
 * and reports events to it. Handlers run in the other thread; consensus registers its own in this
 * thread, and never waits for the other.
 */

import { decode, encode } from '../../lib/codec.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
import { type Claim, checkClaim, type Refusal } from '../introduction.ts';
import type { MeshNode } from '../mesh.ts';
import type { OnDemandPeer } from '../on-demand.ts';
import type { MeshStream, PeerId, RequestHandler, RequestRules } from '../types.ts';
import { relayStream, type StreamEnd, StreamTable } from './stream-relay.ts';

/**
 * The facts by which hello messages are checked. Plain data, since the thread that knows them may
 * be busy when a peer connects.
 */
export type MemberFacts = {
  /** The start that this member claims. */
  readonly start: number;
  /** The newest known start of each member. */
  readonly starts: readonly (readonly [PeerId, Partial<Claim>])[];
  /** Why former members were removed, to be sent to them. */
  readonly nonMembers: readonly (readonly [PeerId, Refusal])[];
};

/** Serves `mesh` over `calls` while both are open. */
export function relayMesh(mesh: MeshNode, calls: ThreadCalls): void {
  const table = new StreamTable<StreamEnd>(calls);
  const relayed = new Set<PeerId>();
  let lastOpened = 0;
  const hand = (protocol: string) => (stream: MeshStream) => {
    // Inbound streams get negative ids. The other thread assigns positive ids to the streams that
    // it opens, so that it knows a stream's id before the first frame arrives.
    const id = --lastOpened;
    calls.tell('mesh.stream', id, protocol, stream.peer);
    relayStream(stream, id, calls, table);
  };
  const keep = (id: unknown, stream: MeshStream, signal: AbortSignal | undefined) => {
    // A caller that cancelled while the stream was being opened will not use it.
    if (signal?.aborted) stream.abort();
    else relayStream(stream, id as number, calls, table);
  };
  const tellPeers = () => calls.tell('mesh.peers', mesh.peers(), mesh.addresses());

  mesh.onPeer((event) => {
    tellPeers();
    calls.tell('mesh.peer', event);
  });
  mesh.onWitnessObstacle(tellPeers);
  // Replacing a link causes no peer event, but may change the peer's `via`. So send the list of
  // peers again.
  mesh.onPath((peer, path) => {
    const wasRelayed = relayed.delete(peer);
    if (path?.via !== undefined) relayed.add(peer);
    if (path !== undefined && (wasRelayed || path.via !== undefined)) tellPeers();
    calls.tell('mesh.path', peer, path);
  });
  calls.serve('mesh.measurePaths', () => mesh.measurePaths());
  calls.listen('mesh.admit', ([members, witnesses]) => {
    const admitted = new Map(members as readonly (readonly [PeerId, readonly string[]])[]);
    mesh.admit(admitted, new Set(witnesses as readonly PeerId[]));
    tellPeers();
  });
  calls.listen('mesh.introduce', ([facts]) => {
    const { start, starts, nonMembers } = facts as MemberFacts;
    const recorded = new Map(starts);
    const refusals = new Map(nonMembers);
    mesh.introduce({
      start,
      check: (peer, claim) => {
        const refusal = checkClaim(claim, recorded.get(peer));
        // Do not report an older copy while the real member is connected. The copy then runs on
        // another machine, and the member's own data is fine.
        const isHere = () => mesh.peers().some((one) => one.peer === peer && one.connected);
        if (refusal !== undefined && !isHere())
          calls.tell('mesh.older-copy', peer, recorded.get(peer)?.start);
        return refusal;
      },
      nonMemberRefusal: (peer) => refusals.get(peer),
      onRefused: (by, refusal) => calls.tell('mesh.refused', by, refusal),
    });
  });
  calls.listen('mesh.handle', ([protocol, frameBytesMax]) => {
    const name = protocol as string;
    mesh.handle(name, hand(name), limitOf(frameBytesMax));
  });
  calls.listen('mesh.serve', ([method, rules]) => {
    const handler: RequestHandler = async (body, from, signal) =>
      decode((await calls.call('mesh.answer', [method, encode(body), from], signal)) as Uint8Array);
    mesh.serve(method as string, handler, rules as RequestRules);
  });
  calls.serve('mesh.request', async ([peer, method, body, deadlineMs], signal) => {
    const options = { deadlineMs: deadlineMs as number, ...(signal && { signal }) };
    const question = decode(body as Uint8Array);
    return encode(await mesh.request(peer as PeerId, method as string, question, options));
  });
  calls.serve('mesh.open', async ([id, peer, protocol, deadlineMs, frameBytesMax], signal) => {
    const withdrawal = signal && { signal };
    const options = {
      deadlineMs: deadlineMs as number,
      ...withdrawal,
      ...limitOf(frameBytesMax),
    };
    keep(id, await mesh.openStream(peer as PeerId, protocol as string, options), signal);
  });
  calls.serve('mesh.approach', async ([id, peer, addresses, protocol, deadlineMs], signal) => {
    const options = { deadlineMs: deadlineMs as number, ...(signal && { signal }) };
    const where = addresses as readonly string[];
    keep(id, await mesh.approach(peer as PeerId, where, protocol as string, options), signal);
  });
  relayOnDemand(mesh, calls);
  relayWelcome(mesh, calls, hand);
  relayGossip(mesh, calls);
  calls.serve('mesh.stop', () => mesh.stop());
  tellPeers();
}

function relayOnDemand(mesh: MeshNode, calls: ThreadCalls): void {
  calls.listen('mesh.admitOnDemand', ([peer, admitted]) =>
    mesh.admitOnDemand(peer as PeerId, (admitted ?? undefined) as OnDemandPeer | undefined),
  );
  mesh.onSilence((peer, silentMs) => calls.tell('mesh.silence', peer, silentMs));
}

function relayWelcome(
  mesh: MeshNode,
  calls: ThreadCalls,
  hand: (protocol: string) => (stream: MeshStream) => void,
): void {
  const welcomes = new Map<string, () => Promise<void>>();
  calls.listen('mesh.welcome', ([protocol]) => {
    const name = protocol as string;
    welcomes.set(name, mesh.serveNonMembers(name, hand(name)));
  });
  calls.serve('mesh.unwelcome', async ([protocol]) => {
    const end = welcomes.get(protocol as string);
    welcomes.delete(protocol as string);
    await end?.();
  });
}

function relayGossip(mesh: MeshNode, calls: ThreadCalls): void {
  const topics = new Map<string, () => void>();
  calls.listen('mesh.publish', ([topic, data]) =>
    mesh.publish(topic as string, data as Uint8Array),
  );
  calls.listen('mesh.subscribe', ([topic]) => {
    const name = topic as string;
    const pass = (data: Uint8Array, from: PeerId) => calls.tell('mesh.gossip', name, data, from);
    topics.set(name, mesh.subscribe(name, pass));
  });
  calls.listen('mesh.unsubscribe', ([topic]) => {
    topics.get(topic as string)?.();
    topics.delete(topic as string);
  });
}

function limitOf(frameBytesMax: unknown): { readonly frameBytesMax?: number } {
  return typeof frameBytesMax === 'number' ? { frameBytesMax } : {};
}
