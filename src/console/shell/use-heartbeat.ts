/** Follows the node's heartbeat: it tells whether there is a quorum, and its absence starts a fail-over. */

import { useEffect } from 'preact/hooks';
import type { Heartbeat } from '../../contracts/diagnostics.ts';
import { useJsonStream } from '../api/live.ts';
import { findServer } from '../session/index.ts';

/**
 * Silence that starts a fail-over: the 3 s between two heartbeats, plus a margin for a slow node.
 */
const SILENCE_MS = 5500;

/** Returns the last heartbeat. Until the first arrives, assumes that there is a quorum. */
export function useHeartbeat(): Heartbeat {
  const { data } = useJsonStream<Heartbeat>('/skein/v1/heartbeat');
  useEffect(() => {
    // The timer restarts at each heartbeat. Skip hidden tabs, whose feeds get no updates.
    const timer = setInterval(() => document.hidden || findServer(), SILENCE_MS);
    return () => clearInterval(timer);
  }, [data]);
  return data ?? { quorum: true };
}
