/** Registers this machine's Node object and keeps what it says of the machine true. Writes changes only. */

import type { ActorContext, Behaviour } from '../../../../src/actors/types.ts';
import { isNotFound } from '../../../../src/client/errors.ts';
import type { Client } from '../../../../src/client/types.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { withTimeout } from '../common/deadlines.ts';
import type { Pressure } from '../eviction/decide.ts';
import type { Node } from '../kinds.ts';
import type { ContainerRuntime } from '../ports.ts';
import type { NodeFacts } from './facts.ts';
import {
  type NodeIdentity,
  type NodeSight,
  newNode,
  nodeLabels,
  nodeStatus,
  nodeStatusPatch,
} from './node-object.ts';

export type NodeMessage =
  | { readonly kind: 'look' }
  | { readonly kind: 'looked'; readonly written: boolean };

export type NodeActorDeps = {
  readonly client: Client;
  readonly runtime: ContainerRuntime;
  readonly clock: Clock;
  readonly facts: NodeFacts;
  /** What the node is short of; undefined until it was looked at. */
  readonly pressures: () => readonly Pressure[] | undefined;
};

const LOOK_MS = 20_000;
const RETRY_MS = 1_000;

type State = {
  readonly looking: boolean;
  /** Something changed while the last look was under way. */
  readonly again: boolean;
  readonly unsubscribe: () => void;
};

/** The behaviour of the node object's actor. */
export function nodeBehaviour(
  deps: NodeActorDeps,
  options: NodeIdentity,
): Behaviour<NodeMessage, State> {
  return {
    mailbox: { capacity: 16, onFull: () => 'drop-oldest' },
    init(context) {
      const unsubscribe = deps.client.informer('Node').subscribe(({ type, object }) => {
        const own = type !== 'deleted' && object.metadata.name === options.nodeName;
        if (own && hasNewResources(object)) context.self.tell({ kind: 'look' });
      });
      context.self.tell({ kind: 'look' });
      return { looking: false, again: false, unsubscribe };
    },
    receive(state, message, context) {
      if (message.kind === 'looked') {
        const pauseMs = message.written ? LOOK_MS : RETRY_MS;
        context.startTimer('look', state.again ? 0 : pauseMs, { kind: 'look' });
        return { ...state, looking: false, again: false };
      }
      if (state.looking) return { ...state, again: true };
      look(deps, options, context);
      return { ...state, looking: true };
    },
    dispose: ({ unsubscribe }) => unsubscribe(),
  };
}

/** Someone gave the node resources by hand; pods can have them once they are allocatable. */
function hasNewResources({ status }: Node): boolean {
  const { capacity = {}, allocatable = {} } = status ?? {};
  return Object.keys(capacity).some((name) => !(name in allocatable));
}

function look(
  deps: NodeActorDeps,
  options: NodeIdentity,
  context: ActorContext<NodeMessage>,
): void {
  context.pipe(
    async (signal) => {
      const sight = await see(deps, signal);
      await show(deps, options, sight, signal);
    },
    () => ({ kind: 'looked', written: true }),
    (error) => {
      context.log.debug({ error: messageOf(error) }, 'the node object is not up to date');
      return { kind: 'looked', written: false };
    },
  );
}

async function see(deps: NodeActorDeps, signal: AbortSignal): Promise<NodeSight> {
  const { runtime, clock, facts } = deps;
  const call = { clock, signal };
  const [info, images] = await Promise.all([
    withTimeout('inspect', call, (inner) => runtime.info(inner)),
    withTimeout('list', call, (inner) => runtime.images(inner)),
  ]);
  return { facts, runtimeVersion: info.version, images, pressures: deps.pressures() };
}

async function show(
  deps: NodeActorDeps,
  options: NodeIdentity,
  sight: NodeSight,
  signal: AbortSignal,
): Promise<void> {
  const { client, clock, facts } = deps;
  const call = { clock, signal };
  const key = { name: options.nodeName };
  const nowMs = clock.nowMs();
  const node = await withTimeout('api', call, () => client.get('Node', key)).catch(
    (error: unknown) => {
      if (isNotFound(error)) return undefined;
      throw error;
    },
  );
  if (node === undefined) {
    await withTimeout('api', call, () => client.create('Node', newNode(options, sight, nowMs)));
  }
  const shown = node ?? (await withTimeout('api', call, () => client.get('Node', key)));
  const labels = missingLabels(shown, nodeLabels(options, facts));
  if (labels !== undefined) {
    const body = { metadata: { labels } };
    await withTimeout('api', call, () => client.patch('Node', key, { type: 'merge', body }));
  }
  const reported = (shown.status?.conditions ?? []).some(({ type }) => type === 'Ready');
  const previous = reported ? shown.status : undefined;
  const wanted = nodeStatus(options, sight, { shown: shown.status, previous, nowMs });
  const body = nodeStatusPatch(shown.status, wanted);
  if (body === undefined) return;
  await withTimeout('api', call, () =>
    client.patch('Node', key, { type: 'strategic', body }, { subresource: 'status' }),
  );
}

function missingLabels(
  node: Node,
  wanted: Readonly<Record<string, string>>,
): Record<string, string> | undefined {
  const differing = Object.entries(wanted).filter(
    ([key, value]) => node.metadata.labels?.[key] !== value,
  );
  return differing.length === 0 ? undefined : Object.fromEntries(differing);
}
