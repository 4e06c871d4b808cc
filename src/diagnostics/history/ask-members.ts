/** Asks any node, this one included, for its history or its actors. */

import * as v from 'valibot';
import type { Inbox } from '../../actors/messages/inbox.ts';
import {
  anyRecord,
  askPeer,
  declareMessage,
  NO_BODY,
  UNCHECKED,
} from '../../actors/messages/message.ts';
import { failure } from '../../api/status.ts';
import type { ActorTree } from '../../contracts/views.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import type { Mesh } from '../../mesh/types.ts';
import { type HistoryQuestion, isAnswerOf, type WeighedSeries } from './node-history.ts';
import { NODE_METRICS } from './track.ts';

export type LocalAnswers = {
  history(question: HistoryQuestion): readonly WeighedSeries[];
  actors(): ActorTree;
};

/** Queries nodes by name. The queries reject with an ApiError that names the node. */
export type Members = {
  names(): readonly string[];
  history(node: string, question: HistoryQuestion): Promise<readonly WeighedSeries[]>;
  actors(node: string): Promise<ActorTree>;
};

export type MemberList = () => readonly { readonly node: string; readonly peer: string }[];

type Components = {
  readonly mesh: Pick<Mesh, 'self' | 'request'>;
  readonly inbox: Inbox;
  readonly members: MemberList;
};

const DEADLINE_MS = 3000;

/** Returns a node's usage history. Check the answer with `isAnswerOf`, which needs the question. */
export const USAGE_HISTORY = declareMessage({
  method: 'node.history',
  senders: ['replica'],
  body: v.object({
    kind: v.picklist(['Node', 'Pod']),
    namespace: v.string(),
    name: v.string(),
    top: v.picklist(NODE_METRICS),
    range: v.picklist(['1h', '6h']),
  }),
  answer: UNCHECKED,
  deadlineMs: DEADLINE_MS,
});

export const ACTOR_TREE = declareMessage({
  method: 'node.actors',
  senders: ['replica'],
  body: NO_BODY,
  answer: anyRecord<ActorTree>(),
  deadlineMs: DEADLINE_MS,
});

/** Starts answering other nodes, and returns the client for their answers. */
export function serveMembers({ mesh, inbox, members }: Components, local: LocalAnswers): Members {
  inbox.serve(USAGE_HISTORY, (question) => local.history(question));
  inbox.serve(ACTOR_TREE, () => local.actors());

  async function ask<T>(node: string, here: () => T, at: (peer: string) => Promise<T>): Promise<T> {
    const peer = members().find((member) => member.node === node)?.peer;
    if (peer === undefined) {
      throw failure(404, 'NotFound', `no member of the cluster is called ${node}`);
    }
    if (peer === mesh.self) return here();
    try {
      return await at(peer);
    } catch (error) {
      const problem = hasCode(error, 'remote-failed')
        ? 'cannot answer this; upgrade it if it runs an older release'
        : 'does not answer';
      throw failure(503, 'ServiceUnavailable', `node ${node} ${problem} (${messageOf(error)})`);
    }
  }

  return {
    names: () => members().map(({ node }) => node),
    async history(node, question) {
      const series = await ask<unknown>(
        node,
        () => local.history(question),
        (peer) => askPeer(mesh, USAGE_HISTORY, { peer, body: question }),
      );
      if (isAnswerOf(node, question, series)) return series;
      throw failure(503, 'ServiceUnavailable', `node ${node} gave a malformed answer`);
    },
    actors: (node) =>
      ask(
        node,
        () => local.actors(),
        (peer) => askPeer(mesh, ACTOR_TREE, { peer }),
      ),
  };
}
