/** The notes for an upgrade from 0.5.0. */

import {
  claimStatusWriters,
  daemonsOnTaintedNodes,
  deviceVolumes,
  frozenNodeControllerRole,
  hasUnlabelledLoopbackProbes,
  headlessSlices,
  manyFinishedPods,
  mayHaveLinkedDevices,
  mayHaveRivalAutoscalers,
  mayOutgrowMemoryLimit,
  objectsWithFluxMarks,
  objectsWithFormerFields,
  refusedLoopbackProbes,
  rivalAutoscalers,
  setsThatDeleteClaims,
  setsWithMaxUnavailable,
  smallReplicas,
  storedRollbacks,
  userNamespaceWorkloads,
} from './find-050.ts';
import { hasAny, type Note, reading } from './note.ts';

const GENERAL = 'from-050';
const DEPLOYMENT = 'files-git-bundles-and-charts';
const OUTSIDE = 'proxies-cas-and-logins';
const RULES = 'rules-of-kubernetes-that-050-lacked';
const APPLIED_SOURCES = ['manifests', 'gitrepositories', 'sitebundles'] as const;

const hasWitness = reading([], ({ machines }) => machines.some(({ role }) => role === 'witness'));

export const FROM_050: readonly Note[] = [
  {
    id: 'store-size',
    section: GENERAL,
    check: {
      change:
        "The store's quota follows the replica with the least memory, and a full store refuses new objects and stops the upgrade.",
      find: smallReplicas,
      action:
        'Delete objects, or give these replicas more memory. "--store-quota-mib 2048" on all replicas keeps the old limit, but this check cannot tell that value from the default.',
    },
    byHand: {
      reason: 'machines',
      text: "On each replica without --store-quota-mib, the store's quota follows the memory, and also a memory limit on Skein's cgroup.",
      when: mayOutgrowMemoryLimit,
    },
  },
  {
    id: 'finished-pods',
    section: GENERAL,
    check: {
      change: 'Finished pods beyond 12,500 are deleted.',
      find: manyFinishedPods,
      action:
        'To keep all of them, set "--terminated-pod-gc-threshold 0" on the upgraded replicas.',
    },
  },
  {
    id: 'clocks',
    section: GENERAL,
    byHand: {
      reason: 'machines',
      text: 'Skein follows the majority of the clocks, even if only the minority has a time service.',
      when: reading([], ({ machines }) => machines.length > 1),
    },
  },
  {
    id: 'witness-unit',
    section: GENERAL,
    byHand: {
      reason: 'machines',
      text: "A witness's unit in /etc/systemd/system needs NotifyAccess=main.",
      when: hasWitness,
    },
  },
  {
    id: 'node-controller-role',
    section: GENERAL,
    check: {
      change:
        'The node controller needs to read Jobs. If its role is not updated automatically, a starting pod of a Job blocks the evictions from its node.',
      find: frozenNodeControllerRole,
      action: 'Add "list" and "watch" on Jobs to the role.',
    },
  },
  {
    id: 'loopback-probes',
    section: GENERAL,
    check: {
      change:
        "A probe with the host 127.0.0.1 or ::1 violates Pod Security's levels baseline and restricted, so its workload gets no new pods.",
      find: refusedLoopbackProbes,
      action:
        'Remove the host, or label the namespace with pod-security.kubernetes.io/enforce-version=v1.33.',
    },
    byHand: {
      reason: 'machines',
      text: 'A workload probes 127.0.0.1 or ::1. It gets no new pods if --admission-control-config-file enforces Pod Security in its namespace.',
      when: hasUnlabelledLoopbackProbes,
    },
  },
  {
    id: 'device-volumes',
    section: GENERAL,
    check: {
      change:
        'A local PersistentVolume whose path is a block device is now mounted, and formatted if it is blank.',
      find: deviceVolumes,
      action: 'Make sure that each path names the right device, or delete the PersistentVolume.',
    },
    byHand: {
      reason: 'machines',
      text: 'If the path of an unmounted local PersistentVolume leads to a blank block device, that device is now formatted.',
      when: mayHaveLinkedDevices,
    },
  },
  {
    id: 'rival-autoscalers',
    section: GENERAL,
    check: {
      change: 'Autoscalers that select the same pods all stop, with the reason AmbiguousSelector.',
      find: rivalAutoscalers,
      action: 'Keep one autoscaler for each set of pods.',
    },
    byHand: {
      reason: 'unchecked',
      text: 'An autoscaler of a custom resource stops if another autoscaler selects the same pods.',
      when: mayHaveRivalAutoscalers,
    },
  },
  {
    id: 'scaled-claims',
    section: GENERAL,
    check: {
      change:
        'With "whenScaled: Delete", a leader of 0.5.0 deletes every claim that has no pod and an ordinal beyond the replicas.',
      find: setsThatDeleteClaims,
      action:
        'Prepare claims for later pods only after the upgrade. Before a downgrade by hand, let scale-downs finish.',
    },
  },
  {
    id: 'checkout-chaos',
    section: GENERAL,
    byHand: {
      reason: 'machines',
      text: 'If nodes run from a git checkout, run "skein chaos stop" before you update the checkout. Otherwise a NodeChaos in progress is not undone.',
      when: hasAny('nodechaos', 'gamedays', 'schedules', 'workflows'),
    },
  },
  {
    id: 'removed-api-versions',
    section: GENERAL,
    byHand: {
      reason: 'plans',
      text: 'After the upgrade, decide whether to list removed API versions to every client.',
    },
  },
  {
    id: 'user-namespaces',
    section: GENERAL,
    check: {
      change: 'A pod with "hostUsers: false" is not bound unless a node has user namespaces.',
      find: userNamespaceWorkloads,
      action: 'Provide a node that has user namespaces, or remove the field.',
    },
  },
  {
    id: 'programs-050',
    section: GENERAL,
    byHand: {
      reason: 'clients',
      text: 'Nodes get new taints and conditions, and watches, streams and some commands end differently.',
    },
  },
  {
    id: 'mixed-050',
    section: GENERAL,
    byHand: {
      reason: 'sources',
      text: 'Until all nodes are upgraded, write no base64 with line breaks, and no interval of 0 without a unit.',
    },
  },
  {
    id: 'loop-devices',
    section: GENERAL,
    byHand: {
      reason: 'plans',
      text: 'Replicated volumes stay on loop devices until all nodes are upgraded, and can then get NBD devices.',
      when: hasAny('replicatedvolumes'),
    },
  },
  {
    id: 'flux-annotations',
    section: DEPLOYMENT,
    check: {
      change:
        "Flux's annotations are now obeyed. Skein no longer writes over a paused or ignored object, and recreates a forced object when an immutable field changes.",
      find: objectsWithFluxMarks,
      action:
        'Remove each annotation that should have no effect, from the manifest and from the object.',
    },
    byHand: {
      reason: 'sources',
      text: "Argo CD's annotations are now obeyed, and Flux's also on Secrets, custom resources, the objects of charts and other kinds that were not read.",
      when: hasAny(...APPLIED_SOURCES, 'helmcharts'),
    },
  },
  {
    id: 'former-fields',
    section: DEPLOYMENT,
    check: {
      change:
        "Fields that Flux, Argo CD or k3s has left on an object, and that its manifest lacks, are removed with the object's next change.",
      find: objectsWithFormerFields,
      action:
        'Add the fields that you need to the manifest. After the upgrade, a warning of the source names them.',
    },
    byHand: {
      reason: 'sources',
      text: 'Fields that Flux, Argo CD or k3s has left are also removed from Secrets, custom resources and other kinds that were not read.',
      when: hasAny(...APPLIED_SOURCES),
    },
  },
  {
    id: 'chart-conflicts',
    section: DEPLOYMENT,
    byHand: {
      reason: 'sources',
      text: 'An object that is in a chart and also in another source is now a conflict.',
      when: hasAny('helmcharts'),
    },
  },
  {
    id: 'deployment-050',
    section: DEPLOYMENT,
    byHand: {
      reason: 'sources',
      text: 'Some folders are now refused, and the rules for pruning have changed.',
      when: hasAny(...APPLIED_SOURCES, 'bundles', 'helmcharts'),
    },
  },
  {
    id: 'fleet-050',
    section: DEPLOYMENT,
    byHand: {
      reason: 'plans',
      text: 'diff.comparePatches needs upgraded sites, and dependsOn with selectors an upgraded hub.',
      when: hasAny('sites', 'hubs', 'bundles'),
    },
  },
  {
    id: 'sites-050',
    section: DEPLOYMENT,
    byHand: {
      reason: 'plans',
      text: 'A site of 0.5.0 redacts no decrypted values, takes no user with more than 1,000 groups, and cannot link through a proxy.',
      when: hasAny('sites', 'hubs'),
    },
  },
  {
    id: 'outside-servers',
    section: OUTSIDE,
    byHand: {
      reason: 'machines',
      text: "Proxies, NO_PROXY, the machine's CAs, logins and the audit webhook follow new rules.",
    },
  },
  {
    id: 'witness-proxy',
    section: OUTSIDE,
    byHand: {
      reason: 'plans',
      text: 'A link to a witness through a proxy needs 0.6.0 at both ends.',
      when: hasWitness,
    },
  },
  {
    id: 'claim-permissions',
    section: RULES,
    check: {
      change:
        "A write to a ResourceClaim's status needs a further permission in the writer's role.",
      find: claimStatusWriters,
      action:
        'Before the upgrade, give a DRA driver "associated-node:update" and "associated-node:patch" on resourceclaims/driver. Give a scheduler "update" and "patch" on resourceclaims/binding, in a ClusterRole.',
    },
  },
  {
    id: 'max-unavailable',
    section: RULES,
    check: {
      change: "A StatefulSet's maxUnavailable rounds down, and counts every unavailable pod.",
      find: setsWithMaxUnavailable,
      action: 'Raise the value if rollouts become too slow.',
    },
  },
  {
    id: 'tainted-daemons',
    section: RULES,
    check: {
      change:
        "A DaemonSet's next rollout deletes its pod on a node with a NoSchedule taint, and does not replace that pod.",
      find: daemonsOnTaintedNodes,
      action: 'Add a toleration to the DaemonSet if the node needs the pod.',
    },
  },
  {
    id: 'headless-slices',
    section: RULES,
    check: {
      change:
        "An EndpointSlice with the label service.kubernetes.io/headless gets no traffic through its Service's cluster IP.",
      find: headlessSlices,
      action: 'Remove the label.',
    },
  },
  {
    id: 'stored-rollbacks',
    section: RULES,
    check: {
      change:
        "The upgrade removes a Deployment's rollbackTo that was ignored. But a paused Deployment rolls back when you resume it.",
      find: storedRollbacks,
      action:
        'Use "kubectl rollout undo" if you still want the rollback. Otherwise remove the annotation deprecated.deployment.rollback.to.',
    },
  },
  {
    id: 'kubernetes-rules',
    section: RULES,
    byHand: {
      reason: 'clients',
      text: 'The API refuses more invalid writes, and Jobs, webhooks and containers follow Kubernetes more closely.',
    },
  },
  {
    id: 'downgrade-050',
    section: 'before-a-downgrade-to-050',
    byHand: { reason: 'plans', text: 'Going back to 0.5.0 needs preparation.' },
  },
];
