/** Follows the node's heartbeat: it tells whether there is a quorum, and its absence starts a fail-over. */

import { useEffect } from 'preact/hooks';
import type { Heartbeat } from '../../contracts/diagnostics.ts';
import { useJsonStream } from '../api/live.ts';
import { findServer } from '../session/index.ts';

/** The 3 s between two beats, and a margin for a slow node. */
const SILENCE_MS = 5500;

/** The last heartbeat; until the first, that of a sound node. */
export function useHeartbeat(): Heartbeat {
  const { data } = useJsonStream<Heartbeat>('/skein/v1/heartbeat');
  useEffect(() => {
    // A hidden tab gets no updates of its feeds.
    const timer = setInterval(() => document.hidden || findServer(), SILENCE_MS);
    return () => clearInterval(timer);
  }, [data]);
  return data ?? { quorum: true };
}
