/** The attach/detach controller: executes `decideAttachments`. Keys are unique volume names. */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, InformerEvent, ReconcileResult } from '../../../src/client/types.ts';
import { unreachable } from '../../../src/lib/invariant.ts';
import { sameJson } from '../../../src/resources/common/equality.ts';
import { claimsOf } from '../../../src/resources/common/protection.ts';
import {
  attachedVolumes,
  attachmentName,
  requiresAttach,
  uniqueVolumeName,
} from '../../../src/resources/storage/csi-volumes.ts';
import { REPLICATED_DRIVER } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import type {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  VolumeAttachment,
} from '../../common/kinds.ts';
import { isControlledBy } from '../../common/owners.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { addNodeIndex, podsOn } from '../common/pod-index.ts';
import {
  addAttachmentIndex,
  addVolumeIndexes,
  attachmentsOn,
  usersOf,
} from '../common/volume-index.ts';
import {
  type AttachStep,
  decideAttachments,
  multiAttachMessage,
  type Outage,
  type Placement,
  type User,
} from './decide-attachments.ts';

const NAME = 'attach-detach';
const INDEX = 'attach-detach/volume';
/**
 * Marks this controller's VolumeAttachments with the volume's unique name, so that they can still
 * be found after the PersistentVolume is deleted.
 */
const VOLUME_ANNOTATION = 'skein.io/volume';

/** Creates the attach/detach controller. */
export function createAttachDetachController(deps: ControllerDeps) {
  return controller(deps, { name: NAME, component: 'attachdetach-controller' }, (context) => {
    const { client } = context;
    const volumes = client.informer('PersistentVolume');
    addVolumeIndexes(client);
    addAttachmentIndex(client);
    addNodeIndex(client.informer('Pod'));
    volumes.addIndex(INDEX, keyAndDriverOf, ['volumeHandle']);
    client.informer('VolumeAttachment').addIndex(INDEX, keysOfAttachment);
    client.informer('Node').addIndex(INDEX, attachedVolumes, ['volumesAttached']);
    const outages = new Map<string, ReadonlyMap<string, Outage>>();
    return runReconciler({
      ...context,
      name: NAME,
      // Concurrent reconciles of two volumes on one node would conflict on the Node's status.
      concurrency: 1,
      watches: [
        { kind: 'PersistentVolume', keys: keysOfVolume, prefilter: ['volumeHandle'] },
        { kind: 'VolumeAttachment', keys: keysOfAttachment },
        { kind: 'Node', keys: (node) => keysOfNode(client, node), filter: concernsVolumes },
        // Pods may name a node before it registers.
        {
          kind: 'Node',
          keys: ({ metadata }) =>
            [...podsOn(client.informer('Pod'), metadata.name)].flatMap((pod) =>
              keysOfPod(client, pod),
            ),
          filter: ({ type }) => type === 'added',
          since: 'now',
        },
        {
          kind: 'PersistentVolumeClaim',
          keys: (claim) => keysOfClaim(client, claim),
          since: 'now',
        },
        {
          kind: 'Pod',
          keys: (pod) => keysOfPod(client, pod),
          since: 'now',
          prefilter: ['persistentVolumeClaim', 'ephemeral'],
        },
        {
          kind: 'CSIDriver',
          keys: ({ metadata }) => volumes.byIndex(INDEX, metadata.name).flatMap(keysOfVolume),
          since: 'now',
        },
      ],
      async reconcile(name): Promise<ReconcileResult> {
        const past = { outages: outages.get(name), nowMs: context.clock.monotonicMs() };
        const decision = decideAttachments(name, placementsOf(client, name), past);
        if (decision.outages.size > 0) outages.set(name, decision.outages);
        else outages.delete(name);
        for (const step of decision.steps) await perform(context, name, step);
        const waits = decision.steps.flatMap((step) => (step.kind === 'wait' ? step.forMs : []));
        return waits.length > 0 ? { kind: 'again', afterMs: Math.min(...waits) } : { kind: 'done' };
      },
    }).stopped;
  });
}

function keysOfVolume(volume: PersistentVolume | undefined): readonly string[] {
  return volume?.spec.csi ? [uniqueVolumeName(volume.spec.csi)] : [];
}

function keyAndDriverOf({ spec: { csi } }: PersistentVolume): readonly string[] {
  return csi ? [uniqueVolumeName(csi), csi.driver] : [];
}

function keysOfAttachment({ metadata }: VolumeAttachment): readonly string[] {
  const name = metadata.annotations?.[VOLUME_ANNOTATION];
  return name ? [name] : [];
}

function keysOfClaim(client: Client, claim: PersistentVolumeClaim | undefined): readonly string[] {
  return keysOfVolume(
    client.informer('PersistentVolume').get({ name: claim?.spec.volumeName ?? '' }),
  );
}

function keysOfPod(client: Client, pod: Pod): readonly string[] {
  const { namespace } = pod.metadata;
  const claims = client.informer('PersistentVolumeClaim');
  return claimsOf(pod).flatMap((name) => keysOfClaim(client, claims.get({ namespace, name })));
}

function keysOfNode(client: Client, node: Node): readonly string[] {
  const attachments = attachmentsOn(client.informer('VolumeAttachment'), node.metadata.name);
  return [...attachedVolumes(node), ...attachments.flatMap(keysOfAttachment)];
}

function concernsVolumes(event: InformerEvent<Node>): boolean {
  const read = ({ spec, status }: Node) => [
    spec.taints,
    status?.volumesInUse,
    status?.volumesAttached,
  ];
  return event.type !== 'modified' || !sameJson(read(event.object), read(event.previous));
}

function placementsOf(client: Client, name: string): readonly Placement[] {
  const nodes = client.informer('Node');
  const volumes = client.informer('PersistentVolume').byIndex(INDEX, name);
  const users = Map.groupBy(
    volumes.flatMap((volume) => usersOfVolume(client, volume)),
    ({ pod }) => pod.spec.nodeName ?? '',
  );
  const attachments = new Map(
    client
      .informer('VolumeAttachment')
      .byIndex(INDEX, name)
      .map((one) => [one.spec.nodeName, one]),
  );
  const reported = nodes.byIndex(INDEX, name).map(({ metadata }) => metadata.name);
  return [...new Set([...users.keys(), ...attachments.keys(), ...reported])].map((nodeName) => ({
    nodeName,
    node: nodes.get({ name: nodeName }),
    users: users.get(nodeName) ?? [],
    attachment: attachments.get(nodeName),
  }));
}

function usersOfVolume(client: Client, volume: PersistentVolume): readonly User[] {
  const { csi, claimRef: { namespace, name = '', uid } = {} } = volume.spec;
  // Replicated volumes need no attachment: the ReplicatedVolume's status says which node may mount
  // the volume.
  if (!csi || csi.driver === REPLICATED_DRIVER) return [];
  if (!requiresAttach(client.informer('CSIDriver').get({ name: csi.driver }))) return [];
  const claim = client.informer('PersistentVolumeClaim').get({ namespace, name });
  if (!claim || claim.metadata.uid !== uid || claim.spec.volumeName !== volume.metadata.name)
    return [];
  // The claim of an ephemeral volume counts only for the pod that owns it.
  const mayUse = (pod: Pod) =>
    isControlledBy(claim, pod) ||
    pod.spec.volumes?.some((one) => one.persistentVolumeClaim?.claimName === name);
  return usersOf(client.informer('Pod'), claim)
    .filter((pod) => pod.spec.nodeName && mayUse(pod))
    .map((pod) => ({ pod, volume }));
}

async function perform(
  { client, events, logger }: ControllerContext,
  name: string,
  step: AttachStep,
): Promise<void> {
  const { nodeName, users } = step.at;
  const tell = (type: 'Normal' | 'Warning', text: (user: User) => string): void => {
    const reason = type === 'Normal' ? 'SuccessfulAttachVolume' : 'FailedAttachVolume';
    for (const user of users) {
      events.event(
        { apiVersion: 'v1', kind: 'Pod', metadata: user.pod.metadata },
        type,
        reason,
        text(user),
      );
    }
  };
  switch (step.kind) {
    case 'attach':
      return attach(client, step.volume, nodeName);
    case 'report':
      await report(client, name, step);
      if (!step.attached) return;
      return tell(
        'Normal',
        ({ volume }) => `AttachVolume.Attach succeeded for volume "${volume.metadata.name}" `,
      );
    case 'detach':
      await deleteIfPresent(client, 'VolumeAttachment', step.attachment);
      if (step.forced) logger.warn({ volume: name, nodeName }, 'force-detaching a volume');
      return;
    case 'warn':
      return tell(
        'Warning',
        ({ volume }) =>
          `AttachVolume.Attach failed for volume "${volume.metadata.name}" : ${step.error}`,
      );
    case 'refuse':
      return tell('Warning', (user) => multiAttachMessage(user, step.holder));
    case 'wait':
      return;
    default:
      return unreachable(step);
  }
}

async function attach(
  client: Client,
  { metadata, spec: { csi } }: PersistentVolume,
  nodeName: string,
): Promise<void> {
  if (!csi) return;
  await client.create('VolumeAttachment', {
    metadata: {
      name: attachmentName(csi, nodeName),
      annotations: { [VOLUME_ANNOTATION]: uniqueVolumeName(csi) },
    },
    spec: { attacher: csi.driver, nodeName, source: { persistentVolumeName: metadata.name } },
  });
}

/**
 * Updates the Node's volumesAttached. The patch conflicts if the node has meanwhile added the
 * volume to volumesInUse, and that cancels a detach.
 */
async function report(
  client: Client,
  name: string,
  { node, attached }: AttachStep & { kind: 'report' },
): Promise<void> {
  const all = (node.status?.volumesAttached ?? []).filter((one) => one.name !== name);
  if (attached) all.push({ name, devicePath: '' });
  const body = {
    metadata: { resourceVersion: node.metadata.resourceVersion },
    status: { volumesAttached: all.length > 0 ? all : null },
  };
  await client.patch(
    'Node',
    { name: node.metadata.name },
    { type: 'merge', body },
    { subresource: 'status' },
  );
}
