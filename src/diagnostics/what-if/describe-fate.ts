/** The cause and the remedies of each fate, in words. Pure. */

import type { ObjectRef, Remedy } from '../../contracts/diagnostics.ts';
import { unreachable } from '../../lib/invariant.ts';
import { LEASE_ANNOTATION } from '../../resources/core/pod/fencing-lease.ts';
import { kubectl, kubectlIn, patching, shell } from '../why/common/commands.ts';
import type { Casualty, Obstacle, Wait, WithoutStandIn } from './types.ts';

type Words = { readonly cause: string; readonly remedies: readonly Remedy[] };

const LEASE_SECONDS_ADVISED = '30';
const SECOND_POD = 'To have no outage, run its pods on two nodes';
const KEEP_QUORUM = {
  text: "Keep the quorum without this machine, as the machine's own remedy says",
};
const ONE_AT_A_TIME = 'If two of its pods may run at once';
/** An author who has chosen one of these may need a single pod, which a fencing lease guarantees. */
const RUNS_ALONE: readonly WithoutStandIn[] = ['annotation', 'recreate', 'no-surge'];

/** Why there is no stand-in, and what would allow one. */
const WITHOUT_STAND_IN: Readonly<Record<WithoutStandIn, readonly [why: string, remedy: string]>> = {
  setting: ['the cluster has --stand-ins off', 'Set --stand-ins on, on every node'],
  'no-deployment': [
    'only Deployments get them',
    'Give its pods a shorter toleration of node.kubernetes.io/unreachable',
  ],
  annotation: [
    'its annotation skein.io/stand-ins is "off"',
    `${ONE_AT_A_TIME}, remove that annotation`,
  ],
  recreate: ['its strategy is Recreate', `${ONE_AT_A_TIME}, use the strategy RollingUpdate`],
  'no-surge': ['its maxSurge is 0', `${ONE_AT_A_TIME}, raise maxSurge`],
  'fencing-lease': [
    'it asks for a fencing lease, which its node has not confirmed',
    "Read the node's log for the reason",
  ],
  'own-toleration': [
    'its template has its own toleration of a lost node',
    'Remove that toleration, or shorten it',
  ],
  'node-name': ['its template has a nodeName', 'Remove nodeName from its template'],
  'host-path': [
    "it mounts a host path, whose files the new pod's node does not have",
    'Keep its files on a replicated volume',
  ],
  'single-node-volume': [
    'only one node may mount its volume',
    'Keep its files on a replicated volume',
  ],
  'most-nodes-lost': ['most nodes would be lost', 'Bring back or remove the nodes that are lost'],
};

export function describeFate({ workload, fate }: Casualty, machine: string): Words {
  if (fate.kind === 'stays-down') return describeObstacle(fate.obstacle, workload, machine);
  const { wait, node, images = [] } = fate;
  const { cause, remedies } = describeWait(wait, workload, node);
  if (images.length === 0) return { cause, remedies };
  return {
    cause: `${cause}. That node has to fetch ${images.join(' and ')} first, which may be slow or fail`,
    remedies: [...images.map((image) => spreadImage(image, machine)), ...remedies],
  };
}

function describeWait(wait: Wait, workload: ObjectRef, node: string): Words {
  switch (wait.reason) {
    case 'StandIn':
      return words(`A stand-in starts on ${node}`, { text: SECOND_POD });
    case 'VolumeFailOver':
      return words(`Its replicated volume fails over, and a new pod starts on ${node}`, {
        text: "To have no outage, use the program's own replication",
      });
    case 'FencingLease':
      return words(`A new pod starts on ${node} once its fencing lease has expired`, {
        text: `To wait less, lower ${LEASE_ANNOTATION}. The lease must outlast a restart of Skein`,
      });
    case 'Preempted':
      return words(`A pod of higher priority takes its room, and a new pod starts on ${node}`, {
        text: 'Add a node or lower requests, so that all pods fit without this machine',
      });
    case 'Toleration': {
      const [why, remedy] = WITHOUT_STAND_IN[wait.noStandIn];
      const cause = `A new pod starts on ${node} after its toleration of ${wait.seconds} s`;
      const lease = RUNS_ALONE.includes(wait.noStandIn) ? [addLease(workload)] : [];
      return {
        cause: `${cause}. It gets no stand-in, because ${why}`,
        remedies: [edit(workload, remedy), ...lease],
      };
    }
    case 'BlockedByOriginal': {
      const cause = `A stand-in starts on ${node} only once the lost pod is deleted`;
      if (wait.by === 'quota') {
        return words(`${cause}: a ResourceQuota has no room for both`, {
          text: 'Leave room for one more pod in the quotas of its namespace',
          command: kubectlIn(workload.namespace, 'describe', 'resourcequota'),
        });
      }
      const remedy =
        'Make those rules preferred, or give spread constraints nodeTaintsPolicy: Honor';
      return words(`${cause}: that pod counts for affinity and spreading`, edit(workload, remedy));
    }
    default:
      return unreachable(wait);
  }
}

function describeObstacle(obstacle: Obstacle, workload: ObjectRef, machine: string): Words {
  switch (obstacle.reason) {
    case 'OnlyMachine':
      return words('The cluster has no other node to run it', { text: 'Join another node' });
    case 'NoQuorum':
      return words('No pod is replaced without a quorum', KEEP_QUORUM);
    case 'LeaseWithoutQuorum':
      return words(
        'Its own node kills it, because no quorum renews its fencing lease',
        KEEP_QUORUM,
      );
    case 'VolumeWithoutQuorum': {
      const cause = `Writes to its claim ${obstacle.claim} hang`;
      return words(`${cause}: giving up the copy on ${machine} needs a quorum`, KEEP_QUORUM);
    }
    case 'NoController':
      return words('No controller replaces this pod', { text: 'Run it as a Deployment' });
    case 'BoundToMachine':
      return words(`It is bound to ${machine}, as a static pod, by a DaemonSet or by nodeName`, {
        text: 'Run it on a second node too, or as a Deployment without nodeName',
      });
    case 'JobFails':
      return words('The lost pod fails its Job, by a backoff limit or by its podFailurePolicy', {
        text: 'Raise backoffLimit, or ignore the condition DisruptionTarget in a podFailurePolicy',
      });
    case 'ToleratesLoss':
      return words(
        'Its pods tolerate an unreachable node without a time limit, and so stay on it',
        edit(
          workload,
          'Remove that toleration, or give it tolerationSeconds and the effect NoExecute',
        ),
      );
    case 'EvictionHeld':
      return words('So many nodes of its zone would be lost that no pod is evicted', {
        text: 'Bring back or remove the nodes that are lost',
        command: 'kubectl get nodes',
      });
    case 'NeedsFencing':
      return words(
        `Its name or volume must not be in use twice, so it waits until you confirm that ${machine} is off`,
        addLease(workload),
      );
    case 'LocalVolume':
      return words(`No other Ready node reaches the volume of its claim ${obstacle.claim}`, {
        text: 'Move its data to a claim of the StorageClass replicated',
      });
    case 'NoSecondCopy':
      return words(`No other Ready node has a copy in sync of its claim ${obstacle.claim}`, {
        text: 'See what keeps the volume from having two copies',
        command: shell('skein', 'why', `pvc/${obstacle.claim}`, '-n', workload.namespace ?? ''),
      });
    case 'NoRoom':
    case 'NoNodeFits':
      return describeUnplaced(obstacle, workload);
    case 'ImageMissing':
      return words(
        `No other node can supply its image ${obstacle.image}, which came from no registry`,
        spreadImage(obstacle.image, machine),
      );
    case 'ImageNeverPulled':
      return words(
        `The new pod's node lacks the image ${obstacle.image}, and its imagePullPolicy is Never`,
        edit(workload, 'Set the policy IfNotPresent, so that nodes copy the image from each other'),
      );
    case 'ImageWithheld':
      return words(
        `The new pod's node has ${obstacle.image} only as a spare copy, which may be for other pods, and its imagePullPolicy is Never`,
        edit(workload, 'Set the policy IfNotPresent'),
      );
    case 'PredecessorNotReady':
      return words(
        `It gets no new pod before ${obstacle.pod} is Ready, as its pods start in order`,
        {
          text: 'See what keeps that pod from being Ready',
          command: shell('skein', 'why', `pod/${obstacle.pod}`, '-n', workload.namespace ?? ''),
        },
      );
    case 'NotSimulated': {
      const needs =
        obstacle.needs === 'devices' ? 'devices of ResourceClaims' : 'another scheduler';
      return words(`Its new pod needs ${needs}, which a forecast does not cover`, {
        text: `To find out, drain ${machine} at a quiet time`,
      });
    }
    default:
      return unreachable(obstacle);
  }
}

function describeUnplaced(
  { reason, message, isPreempted }: Extract<Obstacle, { message: string }>,
  workload: ObjectRef,
): Words {
  const lack = reason === 'NoRoom' ? 'has room for' : 'suits';
  const start = isPreempted ? 'A pod of higher priority takes its room, and no' : 'No';
  const cause = `${start} other node ${lack} its new pod${message && `: ${message.replace(/\.$/, '')}`}`;
  const remedy =
    reason === 'NoRoom'
      ? { text: 'Add a node, lower requests, or give this workload a higher PriorityClass' }
      : edit(
          workload,
          'Make a second node suit it, or loosen its selectors, affinity or spreading',
        );
  return words(cause, remedy);
}

function addLease(workload: ObjectRef): Remedy {
  const text = 'Give it a fencing lease, which also stops it whenever the cluster has no quorum';
  if (workload.kind !== 'StatefulSet' && workload.kind !== 'Deployment') return { text };
  const metadata = { annotations: { [LEASE_ANNOTATION]: LEASE_SECONDS_ADVISED } };
  return { text, ...patching(workload, { spec: { template: { metadata } } }) };
}

function spreadImage(image: string, machine: string): Remedy {
  return {
    text: `A new workload gets a spare copy within a minute. If none comes, save the image on ${machine}, and load it on a replica for all nodes`,
    command: `${shell('docker', 'save', image)} | skein image load --all-nodes -`,
  };
}

/** The template of a Job cannot be edited. */
function edit(workload: ObjectRef, text: string): Remedy {
  return workload.kind === 'Job' ? { text } : { text, command: kubectl('edit', workload) };
}

function words(cause: string, remedy: Remedy): Words {
  return { cause, remedies: [remedy] };
}
