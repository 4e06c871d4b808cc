/** The libraries as they come, without the mesh. */

import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import { tcp } from '@libp2p/tcp';
import { multiaddrConnectionPair } from '@libp2p/utils';
import { createLibp2p } from 'libp2p';
import type { Test } from 'tap';
import type { Components } from '../../src/mesh/gossip.ts';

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

/** Both ends of a connection in memory, after Noise's handshake. */
export async function encryptedPair(t: Test) {
  const encrypter = noise()((await startHost(t)).services.parts.components);
  const [outbound, inbound] = multiaddrConnectionPair();
  const [near, far] = await Promise.all([
    encrypter.secureOutbound(outbound),
    encrypter.secureInbound(inbound),
  ]);
  return [near.connection, far.connection] as const;
}
