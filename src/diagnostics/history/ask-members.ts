/** Asks any node, this one included, for its history or its actors. */

import { failure } from '../../api/status.ts';
import type { ActorTree } from '../../contracts/views.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import type { Mesh } from '../../mesh/types.ts';
import { type HistoryQuestion, isAnswerOf, type WeighedSeries } from './node-history.ts';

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
  readonly mesh: Pick<Mesh, 'self' | 'serve' | 'request'>;
  readonly members: MemberList;
};

const HISTORY = 'node.history';
const ACTORS = 'node.actors';
const ASK_DEADLINE_MS = 3000;

/** Starts answering other nodes, and returns the client for their answers. */
export function serveMembers({ mesh, members }: Components, local: LocalAnswers): Members {
  const answers = {
    [HISTORY]: async (question: unknown) => local.history(question as HistoryQuestion),
    [ACTORS]: async () => local.actors(),
  };
  for (const [method, answer] of Object.entries(answers)) mesh.serve(method, answer);

  async function ask(node: string, method: keyof typeof answers, body: object): Promise<unknown> {
    const peer = members().find((member) => member.node === node)?.peer;
    if (peer === undefined) {
      throw failure(404, 'NotFound', `no member of the cluster is called ${node}`);
    }
    if (peer === mesh.self) return answers[method](body);
    try {
      return await mesh.request(peer, method, body, { deadlineMs: ASK_DEADLINE_MS });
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
      const series = await ask(node, HISTORY, question);
      if (isAnswerOf(node, question, series)) return series;
      throw failure(503, 'ServiceUnavailable', `node ${node} gave a malformed answer`);
    },
    actors: async (node) => (await ask(node, ACTORS, {})) as ActorTree,
  };
}
