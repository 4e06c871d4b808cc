/** Settings of what other programs expect of a kubelet: its port, its Lease, its shutdown. */

import { parseDurationMs } from '../lib/duration.ts';
import { byDefault, duration, expected, whole } from './setting-readers.ts';

/**
 * Limits of the shutdown grace period. A shorter one leaves pods no time to stop. The maximum stays
 * below the 30 min after which systemd powers off by force.
 */
const SHUTDOWN_MS = { min: 10_000, max: 25 * 60_000 };

export const KUBELET_SETTINGS = {
  kubeletPort: {
    describe:
      'TCP port of the kubelet API, for Prometheus, metrics-server and agents; a free one is used if it is taken; 0 turns it off',
    ...byDefault(10_250),
    read: whole(0, 65_535),
  },
  /** Only the value on the leader takes effect. */
  nodeLeaseDurationSeconds: {
    describe:
      'duration of the node Leases, in seconds; while a program reads them they are renewed after three quarters of it; 0: no Leases',
    ...byDefault(40),
    read: whole(0, 86_400),
  },
  shutdownGracePeriod: {
    describe:
      'longest time that a power-off or reboot waits for the pods to stop; needs systemd; 0s turns it off',
    ...byDefault('2m'),
    read: readShutdownPeriod,
  },
} as const;

function readShutdownPeriod(value: unknown): string {
  const text = String(value) === '0' ? '0s' : duration(value);
  const ms = parseDurationMs(text) ?? 0;
  const fits = ms === 0 || (ms >= SHUTDOWN_MS.min && ms <= SHUTDOWN_MS.max);
  return fits ? text : expected('a duration from 10s to 25m, or 0s to turn it off');
}
