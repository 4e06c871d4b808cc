/** UDP multicast on one link. */

import { createSocket } from 'node:dgram';
import { networkInterfaces } from 'node:os';
import { familyOf } from '../lib/ip.ts';
import type { OpenBeacon } from './local-discovery.ts';

export type BeaconOptions = {
  /**
   * Address of the interface to send and receive on; an address of another machine selects the
   * interface of the default route.
   */
  readonly interfaceAddress: string;
  /** Default 7946. */
  readonly port?: number;
};

/**
 * The multicast groups. Their scope keeps routers from forwarding them, and no standard protocol
 * uses them.
 */
const GROUPS = { IPv4: '239.255.79.46', IPv6: 'ff12::7946' } as const;
/** UDP port of the beacons. */
export const BEACON_PORT = 7946;

/**
 * Opens the multicast socket of one interface. Several processes of a machine may share the port.
 */
export function multicastBeacon({
  interfaceAddress,
  port = BEACON_PORT,
}: BeaconOptions): OpenBeacon {
  const [device] =
    Object.entries(networkInterfaces()).find(([, entries]) =>
      entries?.some(({ address }) => address === interfaceAddress),
    ) ?? [];
  const family = familyOf(interfaceAddress);
  const isIpv6 = family === 'IPv6';
  const group = GROUPS[family];
  // IPv6 identifies an interface by a zone (`%eth0`). A socket can be bound to a link-local group
  // only if the address has a zone.
  const via = device && (isIpv6 ? `::%${device}` : interfaceAddress);
  const zoned = device ? `${group}%${device}` : '::';
  const bound = isIpv6 ? zoned : group;
  return (onPacket) =>
    new Promise((resolve, reject) => {
      const socket = createSocket({
        type: isIpv6 ? 'udp6' : 'udp4',
        reuseAddr: true,
        ipv6Only: isIpv6,
      });
      socket.once('error', reject);
      socket.on('message', onPacket);
      socket.bind({ address: bound, port }, () => {
        try {
          socket.addMembership(group, via);
          if (via) socket.setMulticastInterface(via);
          socket.setMulticastTTL(1);
        } catch (error) {
          socket.close();
          reject(error);
          return;
        }
        socket.off('error', reject);
        // While the link is down beacons are lost; the next one may arrive.
        socket.on('error', () => {});
        socket.unref();
        resolve({
          send: (packet) => socket.send(packet, port, group, () => {}),
          close: () => socket.close(),
        });
      });
    });
}
