/** Keeps the path of each link in use, and notifies listeners of changes. */

import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '../lib/logger.ts';
import type { Link } from './link.ts';
import type { PathListener, PathMesh, PeerPath } from './paths.ts';
import type { Entry } from './peer-entry.ts';

export class PathTable implements PathMesh {
  readonly #log: Logger;
  readonly #paths = new Map<Entry, PeerPath>();
  readonly #listeners = new Set<PathListener>();

  constructor(log: Logger) {
    this.#log = log;
  }

  paths(): readonly PeerPath[] {
    return [...this.#paths.values()];
  }

  measurePaths(): Promise<readonly PeerPath[]> {
    return Promise.all(
      [...this.#paths].map(async ([{ active }, { roundTripMs: _estimate, ...path }]) => {
        const roundTripMs = await active?.roundTrip?.sample();
        return { ...path, ...(roundTripMs !== undefined && { roundTripMs }) };
      }),
    );
  }

  onPath(listener: PathListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Reads the path of `entry` again. */
  update(entry: Entry): void {
    const { peer, active } = entry;
    const [before, path] = [this.#paths.get(entry), active && pathOf(entry, active)];
    if (isDeepStrictEqual(before, path)) return;
    if (path === undefined) this.#paths.delete(entry);
    else this.#paths.set(entry, path);
    if (path !== undefined && path.via !== before?.via && entry.onDemand === undefined) {
      const text = path.via === undefined ? 'a link is direct again' : 'a link is relayed';
      this.#log.info({ peer, via: path.via }, text);
    }
    for (const listener of [...this.#listeners]) {
      try {
        listener(peer, path);
      } catch (error) {
        this.#log.error({ error, peer }, 'a path listener failed');
      }
    }
  }
}

function pathOf({ peer, obstacle, canDialUs }: Entry, link: Link): PeerPath {
  const { via, behindNat, peerBehindNat } = link;
  const [address, seenAs] = [link.ends.remote, link.remote?.ends?.remote];
  const roundTripMs = link.roundTrip?.estimateMs;
  return {
    peer,
    dialledBy: link.dialledByUs ? 'self' : 'peer',
    behindNat,
    peerBehindNat,
    ...(via !== undefined && { via, ...(obstacle !== undefined && { reason: obstacle }) }),
    ...(address !== undefined && { address }),
    ...(seenAs !== undefined && { seenAs }),
    ...(canDialUs !== undefined && { canDialUs }),
    ...(roundTripMs !== undefined && { roundTripMs }),
  };
}
