/**
 * The part of the replicated state that the consensus thread needs: the newest start of each
 * member, members superseded by a recovery, and what their Nodes say about zone and fitness. It
 * is sent at every change, since this thread may be busy when it is needed.
 */

import type { ClusterFile } from '../data-directory/data-dir.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { JOIN_TOKENS_PREFIX } from '../membership/joining/join-tokens.ts';
import { SUPERSEDED_PREFIX, type SupersededRecord } from '../membership/joining/superseded.ts';
import { MEMBERS_PREFIX, memberPlaces, readMembers } from '../membership/members.ts';
import { readWitnesses, WITNESSES_PREFIX } from '../membership/witness-records.ts';
import { nextStart } from '../mesh/introduction.ts';
import type { MemberFacts } from '../mesh/relay/mesh-relay.ts';
import { listNewest, resourcePrefix } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';
import type { Places } from './consensus-worker.ts';

/**
 * How long changes of Nodes are batched before they are read again. Nodes change often, but their
 * zones and their fitness hardly ever.
 */
const PLACES_PAUSE_MS = 500;

/**
 * Returns the facts by which hello messages are checked. Before the state is restored, the members
 * in `cluster` are used. `offers` has the return offer for each former member that may return, by
 * peer id.
 */
export function memberFacts(
  state: StoreReader,
  cluster: ClusterFile,
  offers: ReadonlyMap<string, string>,
): MemberFacts {
  const witnesses = [...(cluster.witnesses ?? []), ...readWitnesses(state)];
  // For each member the highest start wins: during the replay of the log, the state is older than
  // the copy in `cluster`.
  const known = [...cluster.members, ...readMembers(state), ...witnesses].sort(
    (a, b) => (a.start ?? 0) - (b.start ?? 0),
  );
  const members = new Map(
    known.map(({ peer, start, incarnation }) => [
      peer,
      {
        ...(start !== undefined && { start }),
        ...(incarnation !== undefined && { incarnation }),
      },
    ]),
  );
  const records = listNewest(state, SUPERSEDED_PREFIX);
  const detail = cluster.clusterId;
  return {
    start: nextStart(cluster),
    starts: [...members],
    nonMembers: records.map(({ object }) => {
      const { peer } = object as SupersededRecord;
      const offer = offers.get(peer);
      return [peer, { kind: 'superseded', detail, ...(offer && { offer }) }];
    }),
  };
}

/**
 * Calls `tell.facts` and `tell.places` now and after each change. Returns the function that
 * stops it.
 */
export function followMemberFacts(
  { state, clock }: { readonly state: StoreReader; readonly clock: Clock },
  tell: { readonly facts: () => void; readonly places: (places: Places) => void },
): () => void {
  let told = '';
  let pause: Timer | undefined;
  const tellPlaces = () => {
    pause = undefined;
    const places: Places = [...memberPlaces(state)];
    const text = JSON.stringify(places);
    if (text !== told) tell.places(places);
    told = text;
  };
  const tellPlacesSoon = () => {
    pause ??= clock.after(PLACES_PAUSE_MS, tellPlaces);
  };
  const onMembers = () => {
    tell.facts();
    tellPlaces();
  };
  const watches = [
    state.watch(MEMBERS_PREFIX, undefined, onMembers),
    state.watch(WITNESSES_PREFIX, undefined, tell.facts),
    state.watch(SUPERSEDED_PREFIX, undefined, tell.facts),
    state.watch(JOIN_TOKENS_PREFIX, undefined, tell.facts),
    state.watch(resourcePrefix('', 'nodes'), undefined, tellPlacesSoon),
  ];
  onMembers();
  return () => {
    pause?.cancel();
    for (const started of watches) if (started.kind === 'watching') started.watch.close();
  };
}
