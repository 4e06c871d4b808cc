import t from 'tap';
import { emptyConfState } from '../../raft/config-change.ts';
import type { DiskShortage } from '../../src/data-directory/free-space.ts';
import { memberKey } from '../../src/membership/members.ts';
import { neededForQuorum, VotersFreeSpace } from '../../src/membership/voters-free-space.ts';
import type { PeerEvent, RequestHandler } from '../../src/mesh/types.ts';
import { inboxOn } from '../support/inbox.ts';
import { createLocalStore } from '../support/local-store.ts';

const SHORT = { freeMib: 40, reserveMib: 128 };
const GROWTH = { bytes: 5_000, need: 'ordinary' as const };

/**
 * `short('aBc-')`: a letter per voter; capitals have no free space, those after the dash are away.
 */
function short(text: string): string {
  const [voters = '', away = ''] = text.split('-');
  const rooms = [...voters].map((peer) => ({
    peer,
    present: !away.includes(peer),
    shortage: peer === peer.toUpperCase() ? SHORT : undefined,
  }));
  return neededForQuorum(rooms)
    .map(({ peer }) => peer)
    .join('');
}

t.test('voters’ free space: full disks matter when no majority has free space', async (t) => {
  t.equal(short('abc'), '');
  t.equal(short('Abc'), '', 'one of three may fill up');
  t.equal(short('ABc'), 'AB');
  t.equal(short('Abc-b'), 'A', 'while another is away each one counts');
  t.equal(short('ABc-Bc'), '', 'without a quorum that is what has to be said');
  t.equal(short('ABcde'), '');
  t.equal(short('ABCde'), 'ABC');
  t.equal(short('A'), 'A');
});

/** The mesh between the members, by their names. */
const links = {
  handlers: new Map<string, RequestHandler>(),
  listeners: new Map<string, (event: PeerEvent) => void>(),
  requests: 0,
  failing: false,
};

/** A member of the group a, b, c with a store that has their names. */
async function member(self: string, peers: string[]) {
  const store = createLocalStore();
  for (const peer of ['a', 'b', 'c']) {
    const value = Buffer.from(JSON.stringify({ peer, node: `node-${peer}`, addresses: [] }));
    const put = { op: 'put', key: memberKey(peer), value, revisionOffset: -1 } as const;
    await store.transact({ checks: [], operations: [put] });
  }
  const disk: { shortage: DiskShortage | undefined } = { shortage: undefined };
  const room = new VotersFreeSpace({
    inbox: inboxOn({ serve: (_method, handler) => void links.handlers.set(self, handler) }),
    mesh: {
      self,
      peers: () => peers.map((peer) => ({ peer, connected: true, addresses: [] })),
      onPeer: (listener) => {
        links.listeners.set(self, listener);
        return () => {};
      },
      request: async (peer, _method, body) => {
        links.requests++;
        if (links.failing) throw new Error('the link is down');
        return links.handlers.get(peer)?.(body, self, new AbortController().signal);
      },
    },
    consensus: { status: () => ({ confState: { ...emptyConfState, voters: ['a', 'b', 'c'] } }) },
    store,
    freeSpace: { shortage: () => disk.shortage },
  });
  return { room, disk };
}

t.test(
  'voters’ free space: a node with free space refuses growth when the others have none',
  async (t) => {
    const a = await member('a', ['b', 'c']);
    const b = await member('b', ['a', 'c']);
    const c = await member('c', ['a', 'b']);
    const gossip = () => {
      for (const [name, { room }] of Object.entries({ b, c })) a.room.recordBeat(room.beat(), name);
    };
    gossip();
    t.equal(a.room.refuse(GROWTH), undefined);
    b.disk.shortage = SHORT;
    gossip();
    t.equal(a.room.refuse(GROWTH), undefined, 'a and c can go on without b');
    c.disk.shortage = { freeMib: 7, reserveMib: 64 };
    gossip();
    t.match(a.room.refuse(GROWTH), {
      code: 'store-full',
      message:
        /node-b has 40 MiB left of 128 in reserve, node-c has 7 MiB left of 64 in reserve .*free some room there/,
    });
    t.equal(a.room.refuse({ bytes: -5, need: 'ordinary' }), undefined, 'what shrinks may pass');
    t.equal(a.room.refuse({ bytes: 500, need: 'upkeep' }), undefined, 'and small updates');
    b.disk.shortage = undefined;
    gossip();
    t.equal(a.room.refuse(GROWTH), undefined, 'it recovers by itself');
  },
);

t.test('voters’ free space: a shortage is sent on a change and on a new connection', async (t) => {
  let a = await member('a', ['b', 'c']);
  const others = [await member('b', ['a']), await member('c', ['a'])];
  const tell = async () => {
    for (const { room } of others) room.tellPeers();
    await new Promise(setImmediate);
  };
  for (const { disk } of others) disk.shortage = SHORT;
  links.failing = true;
  await tell();
  links.failing = false;
  await tell();
  t.ok(a.room.refuse(GROWTH), 'a request that failed is repeated');
  const { requests } = links;
  await tell();
  t.equal(links.requests, requests, 'nothing is sent without a change');
  a = await member('a', ['b', 'c']);
  for (const name of ['b', 'c']) links.listeners.get(name)?.({ kind: 'connected', peer: 'a' });
  await tell();
  t.ok(a.room.refuse(GROWTH), 'a restarted member is told again');
  for (const { disk } of others) disk.shortage = undefined;
  await tell();
  t.equal(a.room.refuse(GROWTH), undefined);
});
