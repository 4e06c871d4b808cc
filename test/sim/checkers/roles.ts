/** Laws of replicas and workers, after src/membership/README.md. They concern the `edge` machines. */

import { MEMBERS_PREFIX } from '../../../src/membership/members.ts';
import { WORKERS_PREFIX } from '../../../src/membership/worker-records.ts';
import type { Fail } from './failing.ts';
import type { Outcome } from './store-model.ts';

type NodeRecord = { readonly peer: string; readonly node: string; readonly trusted?: boolean };

/** The first letters of a peer id tell with which token it joins. */
export const EDGE = { trusted: 'edge-trusted', untrusted: 'edge-untrusted' } as const;

const isEdge = (peer: string): boolean => peer.startsWith('edge-');

export class RoleCheckers {
  /** The records of all replicas and workers, by key. */
  readonly records = new Map<string, NodeRecord>();
  replicasMax = Infinity;
  readonly #fail: Fail;
  /** The peers whose record was deleted, other than by a promotion. */
  readonly #gone = new Set<string>();

  constructor(fail: Fail) {
    this.#fail = fail;
  }

  get replicas(): number {
    return [...this.records.keys()].filter(isOfReplica).length;
  }

  /** A command is committed at `index`. */
  committed(index: number, { events }: Outcome): void {
    const changes = events.filter(({ key }) => isOfReplica(key) || key.startsWith(WORKERS_PREFIX));
    if (changes.length === 0) return;
    const [before, replicas] = [this.#peers(), this.replicas];
    for (const { type, key, text } of changes) {
      if (type === 'delete') this.records.delete(key);
      else this.records.set(key, JSON.parse(text));
    }
    for (const peer of before.difference(this.#peers())) this.#gone.add(peer);
    const names = new Set<string>();
    for (const [key, { peer, node, trusted }] of this.records) {
      const fail = (law: string) => this.#fail('roles', law, { index, key, peer, node });
      if (names.has(node)) fail('a name has one record');
      names.add(node);
      if (!isEdge(peer)) continue;
      if (this.#gone.has(peer)) fail('a removed node does not return');
      if (peer.startsWith(EDGE.untrusted) && trusted !== false) fail('an untrusted node stays so');
      if (isOfReplica(key) && !before.has(peer) && replicas >= this.replicasMax) {
        fail('a node joins as a replica only while there is room');
      }
    }
  }

  /** The removal of `peer` was acknowledged. */
  removed(peer: string): void {
    if (this.#peers().has(peer)) this.#fail('roles', 'a removed node has no record', { peer });
  }

  #peers(): Set<string> {
    return new Set(this.records.values().map(({ peer }) => peer));
  }
}

const isOfReplica = (key: string): boolean => key.startsWith(MEMBERS_PREFIX);
