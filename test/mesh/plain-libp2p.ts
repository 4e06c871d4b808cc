/** The libraries as they come, as peers of our own Noise stream and muxer. */

import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import { tcp } from '@libp2p/tcp';
import { multiaddrConnectionPair } from '@libp2p/utils';
import { createLibp2p } from 'libp2p';
import type { Test } from 'tap';
import type { Components } from '../../src/mesh/gossip.ts';
import { NOISE_CRYPTO } from '../../src/mesh/noise-ciphers.ts';
import { NoiseStream, type Role } from '../../src/mesh/noise-stream.ts';

/** A libp2p node on a free loopback port; stops when the test ends. */
export async function startHost(t: Test) {
  const host = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { parts: (components: Components) => ({ components }) },
  });
  t.teardown(() => host.stop());
  return host;
}

/** Both ends of a secured connection in memory: ours in `role`, and the library's. */
export async function encryptedPair(t: Test, role: Role = 'responder') {
  const { components } = (await startHost(t)).services.parts;
  const [encrypter, plain] = [noise({ crypto: NOISE_CRYPTO })(components), noise()(components)];
  const [outbound, inbound] = multiaddrConnectionPair({ delay: 0 });
  const [ours, theirs] = await Promise.all(
    role === 'initiator'
      ? [
          NoiseStream.secure(outbound, role, (one) => encrypter.secureOutbound(one)),
          plain.secureInbound(inbound),
        ]
      : [
          NoiseStream.secure(inbound, role, (one) => encrypter.secureInbound(one)),
          plain.secureOutbound(outbound),
        ],
  );
  return { ours: ours.connection, theirs: theirs.connection };
}
