/** The handlers of /skein/v1/history, /actors and /reachability. */

import type { Query } from '../../api/http/query.ts';
import { badRequest, failure } from '../../api/status.ts';
import type { Client } from '../../client/types.ts';
import type { UsageHistory } from '../../contracts/views.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { RouteHandler } from '../types.ts';
import type { Members } from './ask-members.ts';
import { type HistoryQuestion, heaviest } from './node-history.ts';
import { NODE_METRICS, POD_METRICS, RANGES } from './track.ts';

type HandlerComponents = {
  readonly members: Members;
  readonly client: Client;
  readonly clock: Clock;
  /** False if this node leaves policies to a CNI plugin. */
  readonly networkPolicy: boolean;
};

type Request = Parameters<RouteHandler>[0];

/** Returns the handlers, by the first segment after /skein/v1. */
export function viewHandlers(components: HandlerComponents): Record<string, RouteHandler> {
  return {
    history: (request) => answerHistory(components, request),
    actors: async ({ query, access }) => {
      const name = required(query, 'node');
      // The actor tree names every pod of the node, so it needs the same permission as the
      // kubelet's /pods.
      access.require('get', { group: '', resource: 'nodes', subresource: 'proxy', name });
      return components.members.actors(name);
    },
    reachability: async ({ query, access, signal }) => {
      const namespace = required(query, 'namespace');
      const { answerReachability } = await import('./reachability.ts');
      return answerReachability({ ...components, access, signal }, namespace);
    },
  };
}

async function answerHistory(
  { members, client, clock }: HandlerComponents,
  { query, access }: Request,
): Promise<UsageHistory> {
  const question = questionOf(query);
  const { kind, namespace, name, range } = question;
  const resource = kind === 'Node' ? 'nodes' : 'pods';
  access.require(name === '' ? 'list' : 'get', { group: '', resource, namespace, name });
  const warnings: string[] = [];
  const askAll = () => {
    const mayName = access.may('list', { group: '', resource: 'nodes' });
    const warn = (error: unknown) => {
      warnings.push(mayName ? messageOf(error) : 'a node does not answer');
      return [];
    };
    return Promise.all(members.names().map((node) => members.history(node, question).catch(warn)));
  };
  const answers =
    name === ''
      ? (await askAll()).flat()
      : await members.history(kind === 'Node' ? name : await nodeOf(client, question), question);
  const { stepMs } = RANGES[range];
  return {
    endMs: Math.floor(clock.nowMs() / stepMs) * stepMs,
    stepMs,
    series: heaviest(answers).map(({ subject, values }) => ({ subject, values })),
    warnings: [...new Set(warnings)].sort(),
  };
}

async function nodeOf(client: Client, { namespace, name }: HistoryQuestion): Promise<string> {
  const pods = client.informer('Pod');
  await pods.whenIndexed();
  const pod = pods.get({ namespace, name });
  if (pod?.spec.nodeName) return pod.spec.nodeName;
  const problem = pod === undefined ? 'does not exist' : 'is not on a node yet';
  throw failure(404, 'NotFound', `pod ${namespace}/${name} ${problem}`);
}

function questionOf(query: Query): HistoryQuestion {
  const kind = oneOf(query, 'kind', ['Node', 'Pod']);
  const name = query.text('name') ?? '';
  const namespace = () => (name ? required(query, 'namespace') : (query.text('namespace') ?? ''));
  return {
    kind,
    name,
    // Ignore the namespace for nodes. Otherwise a RoleBinding in that namespace would grant access
    // to them.
    namespace: kind === 'Node' ? '' : namespace(),
    top: oneOf(query, 'top', kind === 'Node' ? NODE_METRICS : POD_METRICS),
    range: oneOf(query, 'range', ['1h', '6h']),
  };
}

/** The first choice is the default. */
function oneOf<const T extends string>(query: Query, name: string, choices: readonly T[]): T {
  const value = query.text(name) ?? choices[0];
  const chosen = choices.find((choice) => choice === value);
  if (chosen !== undefined) return chosen;
  throw badRequest(`${name}: expected one of ${choices.join(', ')}, got "${value}"`);
}

function required(query: Query, name: string): string {
  const value = query.text(name);
  if (value === undefined) throw badRequest(`the parameter "${name}" is required`);
  return value;
}
