/** The limits of connections between a hub and its sites. Tests narrow some of them. */

import { MESH_LIMITS, type MeshLimits } from '../limits.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

export const FLEET_LIMITS = {
  /** Silence after which a site probes. Some carriers' NAT forgets a connection after 30 s. */
  siteIdleMs: 25_000,
  /** The hub probes only when the site's probe is overdue. */
  hubIdleMs: 40_000,
  /** Time after which data without a reaction is followed by a probe. */
  reactionMs: 3000,
  /** Time for the answer to a probe, in which TCP resends a packet about five times. */
  answerMs: 20_000,
  /** Deadline of a dial to one address, with the handshake and the wait for it. */
  dialMs: 30_000,
  /** How long a dial runs alone before the next address is tried as well. */
  dialHeadStartMs: 3000,
  /** How long a closed connection may take to deliver its reason. */
  lingerMs: 2000,
  /** Least time between the starts of two handshakes at the hub. */
  handshakeGapMs: 4,
  /** Accepted connections that are not admitted yet. */
  strangersMax: 1024,
  /** Time from the TCP connection to its first byte, and from that to its admission. */
  strangerSilenceMs: 10_000,
  strangerStayMs: 30_000,
  /** What a connection may send in all before its admission. */
  strangerBytesMax: 32 * KIB,
  strangerRequestsMax: 4,
  /** Largest request or response that a site sends; the hub's may be as large as any frame. */
  siteBodyBytesMax: MIB,
  /** Concurrent requests served on one connection. */
  requestsServedMax: 32,
  /** Open streams of one connection, in each direction. */
  streamsMax: 256,
  /** Bytes in flight on one stream: 2.5 MB/s at a round trip of 100 ms. */
  windowBytesMax: 256 * KIB,
  /**
   * The most memory that the streams of one connection may hold. Above it the fullest stream is
   * reset.
   */
  streamsHeldBytesMax: 16 * MIB,
  /**
   * The most memory that one connection may hold in the muxer, Noise and TCP. Above it the
   * connection is closed.
   */
  wireHeldBytesMax: 32 * MIB,
};

export type FleetLimits = Readonly<typeof FLEET_LIMITS>;

/** For the mesh's streams and requests: smaller buffers, since a hub has thousands of peers. */
export const STREAM_LIMITS: MeshLimits = {
  ...MESH_LIMITS,
  rpcFrameBytesMax: MESH_LIMITS.frameBytesMax,
  sendHighWaterBytes: 64 * KIB,
  readHighWaterBytes: 64 * KIB,
  requestsOutstandingMax: 256,
};
