/** Registers the Node and syncs its labels, annotations and status. Writes only changes. */

import type { ActorContext, Behaviour } from '../../../../src/actors/types.ts';
import type { Client } from '../../../../src/client/types.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { hasCondition } from '../../../../src/resources/common/conditions.ts';
import type { Node } from '../../../common/kinds.ts';
import { PROVIDED_IP_ANNOTATION } from '../../../common/node-addresses.ts';
import { volumeSpaceOf } from '../../../common/volume-space.ts';
import { ifFound } from '../../../common/writes.ts';
import { withPatience, withTimeout } from '../common/deadlines.ts';
import type { Devices } from '../devices/devices.ts';
import type { Pressure } from '../eviction/pressure.ts';
import type { RegistryDigests } from '../images/registry-digests.ts';
import type { ContainerRuntime } from '../ports.ts';
import type { NodeFacts } from './facts.ts';
import {
  type NodeIdentity,
  type NodeObservation,
  newNode,
  nodeAnnotations,
  nodeLabels,
  nodeStatus,
  nodeStatusPatch,
} from './node-object.ts';
import { unappliedSettings } from './registration.ts';
import type { VolumeSpaceReporter } from './volume-space.ts';

export type NodeMessage =
  | { readonly kind: 'sync' }
  | { readonly kind: 'synced'; readonly written: boolean };

export type NodeActorDeps = {
  readonly client: Client;
  readonly runtime: ContainerRuntime;
  readonly clock: Clock;
  readonly facts: NodeFacts;
  readonly devices: Pick<Devices, 'counts'>;
  /** The pressure conditions; undefined before the eviction manager's first observation. */
  readonly pressures: () => readonly Pressure[] | undefined;
  /** The images of the node's pods, and its spare images. Default none. */
  readonly neededImages?: () => Promise<readonly string[]>;
  /** Default none: the Node lists every digest that the runtime shows. */
  readonly digests?: RegistryDigests | undefined;
  /** Default none: the Node gets no annotation about its space for volumes. */
  readonly volumeSpace?: VolumeSpaceReporter | undefined;
};

const SYNC_PERIOD_MS = 20_000;
const RETRY_MS = 1_000;

/** Why the Node is not registered or updated. */
const CAUSES = {
  'runtime-slow': { level: 'warn', message: 'the Node waits for the container runtime' },
  'runtime-failed': { level: 'warn', message: 'the Node is not updated: the runtime failed' },
  // Only `info`, because this is usual at startup and during an election.
  'api-failed': { level: 'info', message: 'the Node is not updated: the API failed' },
} as const;

type Cause = keyof typeof CAUSES;

type State = {
  readonly syncing: boolean;
  /** Another sync was requested during the current one. */
  readonly again: boolean;
  /** The causes that still apply and have already been logged. */
  readonly logged: Set<Cause>;
  /** False until the first sync since the agent started has succeeded. */
  readonly hasSynced: boolean;
  readonly unsubscribe: () => void;
};

export function nodeBehaviour(
  deps: NodeActorDeps,
  options: NodeIdentity,
): Behaviour<NodeMessage, State> {
  return {
    mailbox: { capacity: 16, onFull: () => 'drop-oldest' },
    init(context) {
      const unsubscribe = deps.client.informer('Node').subscribe(({ type, object }) => {
        const own = type !== 'deleted' && object.metadata.name === options.nodeName;
        if (own && hasNewResources(object)) context.self.tell({ kind: 'sync' });
      });
      context.self.tell({ kind: 'sync' });
      return { syncing: false, again: false, logged: new Set(), hasSynced: false, unsubscribe };
    },
    receive(state, message, context) {
      if (message.kind === 'synced') {
        const pauseMs = message.written ? SYNC_PERIOD_MS : RETRY_MS;
        context.startTimer('sync', state.again ? 0 : pauseMs, { kind: 'sync' });
        const hasSynced = state.hasSynced || message.written;
        return { ...state, syncing: false, again: false, hasSynced };
      }
      if (state.syncing) return { ...state, again: true };
      syncNode(deps, options, context, state);
      return { ...state, syncing: true };
    },
    dispose: ({ unsubscribe }) => unsubscribe(),
  };
}

/** True if an extended resource is in capacity but not yet in allocatable. */
function hasNewResources({ status }: Node): boolean {
  const { capacity = {}, allocatable = {} } = status ?? {};
  return Object.keys(capacity).some((name) => !(name in allocatable));
}

function syncNode(
  deps: NodeActorDeps,
  options: NodeIdentity,
  context: ActorContext<NodeMessage>,
  { logged, hasSynced }: State,
): void {
  const logOnce = (cause: Cause, error: string) => {
    const { level, message } = CAUSES[cause];
    context.log[logged.has(cause) ? 'debug' : level]({ error }, message);
    logged.add(cause);
  };
  let failing: Cause = 'runtime-failed';
  context.pipe(
    async (signal) => {
      let wasSlow = false;
      const observation = await observeNode(deps, signal, (problem) => {
        wasSlow = true;
        logOnce('runtime-slow', problem);
      });
      logged.delete('runtime-failed');
      if (!wasSlow) logged.delete('runtime-slow');
      failing = 'api-failed';
      const node = deps.client.informer('Node').get({ name: options.nodeName });
      const published = node && volumeSpaceOf(node);
      const volumeSpace = await deps.volumeSpace?.report(published, deps.clock.monotonicMs());
      const localVolumes = deps.volumeSpace?.localVolumes();
      const identity = hasSynced ? { ...options, startLabels: {} } : options;
      const found = await updateNode(
        deps,
        identity,
        { ...observation, volumeSpace, localVolumes },
        signal,
      );
      for (const text of hasSynced ? [] : unappliedSettings(options, found))
        context.log.warn({}, text);
      logged.delete('api-failed');
    },
    () => ({ kind: 'synced', written: true }),
    (error) => {
      logOnce(failing, messageOf(error));
      return { kind: 'synced', written: false };
    },
  );
}

/**
 * Reads the inputs of the Node's status, and waits even if the runtime is slow. A runtime that
 * hangs is noticed by the supervisor's relist, not here.
 */
async function observeNode(
  deps: NodeActorDeps,
  signal: AbortSignal,
  onOverdue: (problem: string) => void,
): Promise<NodeObservation> {
  const { runtime, clock, facts } = deps;
  const call = { clock, signal };
  // The calls are sequential. In parallel, each retry after one call fails would start the other
  // call again, and slow calls would pile up.
  const info = await withPatience(
    'inspect',
    call,
    (inner) => runtime.info(inner),
    (problem) => onOverdue(`reading its description: ${problem}`),
  );
  const images = await withPatience(
    'list',
    call,
    (inner) => runtime.images(inner),
    (problem) => onOverdue(`listing its images: ${problem}`),
  );
  const neededImages = (await deps.neededImages?.()) ?? [];
  return {
    facts,
    runtimeVersion: info.version,
    runtime: info,
    images: (await deps.digests?.filter(images, neededImages, signal)) ?? images,
    neededImages,
    devices: deps.devices.counts(),
    pressures: deps.pressures(),
  };
}

/** Resolves with the Node as it was before the patches. */
async function updateNode(
  deps: NodeActorDeps,
  options: NodeIdentity,
  observation: NodeObservation,
  signal: AbortSignal,
): Promise<Node> {
  const { client, clock, facts } = deps;
  const call = { clock, signal };
  const key = { name: options.nodeName };
  const nowMs = clock.nowMs();
  const patchesOf = (current: Node) => {
    const labels = missingEntries(current.metadata.labels, {
      ...options.startLabels,
      ...nodeLabels(options, facts),
    });
    const annotations = missingEntries(current.metadata.annotations, {
      [PROVIDED_IP_ANNOTATION]: null,
      ...nodeAnnotations(options, observation),
    });
    const providerID = current.spec.providerID ? undefined : options.providerId;
    const reported = hasCondition(current, 'Ready');
    const previous = reported ? current.status : undefined;
    const desired = nodeStatus(options, observation, { current: current.status, previous, nowMs });
    return {
      metadata: (labels || annotations) && {
        ...(labels && { labels }),
        ...(annotations && { annotations }),
      },
      spec: providerID ? { providerID } : undefined,
      status: nodeStatusPatch(current.status, desired),
    };
  };
  // Check the informer's copy first. A read through the API goes to the leader, which a thousand
  // idle nodes would keep busy.
  const cached = client.informer('Node').get(key);
  if (cached !== undefined && !Object.values(patchesOf(cached)).some(Boolean)) return cached;
  const node = await ifFound(withTimeout('api', call, () => client.get('Node', key)));
  if (node === undefined) {
    await withTimeout('api', call, () =>
      client.create('Node', newNode(options, observation, nowMs)),
    );
  }
  const current = node ?? (await withTimeout('api', call, () => client.get('Node', key)));
  const { metadata, spec, status } = patchesOf(current);
  if (metadata !== undefined || spec !== undefined) {
    const body = { ...(metadata && { metadata }), ...(spec && { spec }) };
    await withTimeout('api', call, () => client.patch('Node', key, { type: 'merge', body }));
  }
  if (status === undefined) return current;
  await withTimeout('api', call, () =>
    client.patch('Node', key, { type: 'strategic', body: status }, { subresource: 'status' }),
  );
  return current;
}

/**
 * The entries of `desired` that differ from `current`, or undefined if none do. Null stands for an
 * entry that must be absent.
 */
function missingEntries(
  current: Readonly<Record<string, string>> | undefined,
  desired: Readonly<Record<string, string | null>>,
): Record<string, string | null> | undefined {
  const differing = Object.entries(desired).filter(
    ([key, value]) => (current?.[key] ?? null) !== value,
  );
  return differing.length === 0 ? undefined : Object.fromEntries(differing);
}
