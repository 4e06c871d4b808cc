/**
 * Configures the libp2p node: TCP, noise, yamux; circuit/ adds the relay. No peer discovery,
 * identify or ping: members and addresses come from the replicated state, the hello message on each
 * connection replaces identify, and our own heartbeat detects a dead peer sooner.
 */

import { type NoiseComponents, noise } from '@chainsafe/libp2p-noise';
import type { ConnectionEncrypter, Libp2p, MessageStream } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { createLibp2p } from 'libp2p';
import type { Clock } from '../lib/clock.ts';
import { invariant } from '../lib/invariant.ts';
import type { Logger } from '../lib/logger.ts';
import type { Admission } from './admission.ts';
import type { Components, Gossip } from './gossip.ts';
import type { Identity } from './identity.ts';
import { adaptLogger } from './libp2p-adapters.ts';
import type { MeshLimits } from './limits.ts';
import { Muxer, YAMUX_PROTOCOL } from './muxer.ts';
import { NOISE_CRYPTO } from './noise-ciphers.ts';
import { NoiseStream } from './noise-stream.ts';

/**
 * The `parts` service exposes the components that libp2p passes to every service. circuit/ needs
 * them, but is loaded only after libp2p has started.
 */
export type Host = Libp2p<{ parts: { readonly components: Components } }>;

export type HostOptions = {
  readonly identity: Identity;
  readonly listen: readonly string[];
  readonly announce: readonly string[];
  readonly dialFrom?: string | undefined;
  readonly limits: MeshLimits;
  readonly admission: Admission;
  readonly gossip: Gossip;
  readonly log: Logger;
  readonly clock: Clock;
};

/** Creates and starts the libp2p node. Throws if it cannot listen. */
export function createHost(options: HostOptions): Promise<Host> {
  const { limits, identity, admission, dialFrom } = options;
  const createStreamMuxer = (encrypted: MessageStream) => {
    invariant(encrypted instanceof NoiseStream, 'every connection is secured by Noise');
    return new Muxer(encrypted, options.clock);
  };
  return createLibp2p({
    privateKey: identity.privateKey,
    addresses: { listen: [...options.listen], announce: [...options.announce] },
    logger: adaptLogger(options.log),
    transports: [
      tcp({
        maxConnections: limits.connectionsMax,
        // The link, not the socket, decides when a silent connection is closed.
        inboundSocketInactivityTimeout: 0,
        outboundSocketInactivityTimeout: 0,
        dialOpts: { noDelay: true, keepAlive: false, ...(dialFrom && { localAddress: dialFrom }) },
        listenOpts: { noDelay: true, keepAlive: false },
      }),
    ],
    connectionEncrypters: [createEncrypter],
    streamMuxers: [() => ({ protocol: YAMUX_PROTOCOL, createStreamMuxer })],
    connectionGater: admission.gater(),
    connectionManager: {
      maxConnections: limits.connectionsMax,
      // The peer table already limits dials to one per member, so libp2p must not queue them. In
      // libp2p's queue a dial to a live member would wait behind dials to dead members until its
      // deadline has passed, and by default the queue refuses more than 500 dials.
      maxParallelDials: limits.connectionsMax,
      maxDialQueueLength: limits.connectionsMax,
      dialTimeout: limits.dialMs,
      addressDialTimeout: limits.dialAddressMs,
      inboundUpgradeTimeout: limits.handshakeMs,
      inboundStreamProtocolNegotiationTimeout: limits.handshakeMs,
      outboundStreamProtocolNegotiationTimeout: limits.handshakeMs,
      inboundConnectionThreshold: limits.connectionsPerSecond,
      maxIncomingPendingConnections: limits.handshakesMax,
      reconnectRetries: 0,
    },
    connectionMonitor: { enabled: false },
    services: {
      parts: (components: Components) => ({ components }),
      gossip: (components: Components) => options.gossip.service(components),
    },
  });
}

function createEncrypter(components: NoiseComponents): ConnectionEncrypter {
  const encrypter = noise({ crypto: NOISE_CRYPTO })(components);
  return {
    protocol: encrypter.protocol,
    secureInbound: (carrier, options) =>
      NoiseStream.secure(carrier, 'responder', (stream) =>
        encrypter.secureInbound(stream, options),
      ),
    secureOutbound: (carrier, options) =>
      NoiseStream.secure(carrier, 'initiator', (stream) =>
        encrypter.secureOutbound(stream, options),
      ),
  };
}
