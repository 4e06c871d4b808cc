/** The notes for an upgrade from 0.4.0. */

import {
  dormantServiceRanges,
  fullNodes,
  internalExternalAddresses,
  nodesWithVolumeFault,
  oldWitnesses,
  policiesWithAuditAnnotations,
  rolesThatLoseSessions,
  rulesForConnections,
  skippedSessionWebhooks,
  workersThatWillServe,
  workloadsWithPodLimits,
} from './find-040.ts';
import { hasAny, type Note } from './note.ts';

const BEFORE = 'before-the-upgrade-to-050';
const DURING = 'during-the-upgrade-to-050';
const AFTER = 'after-the-upgrade-to-050';

export const FROM_040: readonly Note[] = [
  {
    id: 'volume-fault',
    section: 'replicated-volumes-fail-to-mount-in-040',
    check: {
      change:
        'Release 0.4.0 cannot mount a replicated volume on a node with many mounts, from about 20 pods on, and logs "cannot set up FUSE". Release 0.5.0 fixes that.',
      find: nodesWithVolumeFault,
      action:
        'Upgrade these nodes. Until then, avoid moving or recreating pods with replicated volumes on the nodes that have many pods.',
    },
  },
  {
    id: 'old-witnesses',
    section: BEFORE,
    check: {
      change:
        'The cluster cannot upgrade a witness of 0.4.0, and the feature level waits for that witness.',
      find: oldWitnesses,
      action:
        'Upgrade each witness by hand, preferably before the nodes. Then let it trust your signing key, so that later upgrades include it.',
    },
  },
  {
    id: 'serving-workers',
    section: BEFORE,
    check: {
      change:
        'From feature level 5 on, trusted workers take traffic from outside, and get the TLS keys of routes.',
      find: workersThatWillServe,
      action:
        'Give them haproxy, keepalived and the firewall rules of replicas, or the flags "--ingress off --load-balancer off".',
    },
  },
  {
    id: 'session-verb',
    section: BEFORE,
    check: {
      change:
        'Exec, attach and port-forward need the verb "create". A role that grants only "get" no longer allows them.',
      find: rolesThatLoseSessions,
      action:
        'If the users of a role need these sessions, add "create" on pods/exec, pods/attach and pods/portforward.',
    },
  },
  {
    id: 'programs-040',
    section: BEFORE,
    byHand: {
      reason: 'clients',
      text: 'Some commands have other output, and exit with 1 more often.',
    },
  },
  {
    id: 'deployment-040',
    section: BEFORE,
    byHand: {
      reason: 'sources',
      text: 'Large removals need a confirmation, hooks and waves wait for each other, and a Job with a TTL runs only once.',
      when: hasAny('manifests', 'bundles', 'sitebundles'),
    },
  },
  {
    id: 'k3s-keys',
    section: BEFORE,
    byHand: {
      reason: 'machines',
      text: 'Some keys of k3s in config.yaml, which only caused a warning, now take effect.',
    },
  },
  {
    id: 'memory-reserve',
    section: BEFORE,
    check: {
      change:
        'Nodes reserve up to 990 MiB more, unless --kube-reserved is set. The pods of a full node stay, but a replacement may be Pending or preempt other pods.',
      find: fullNodes,
      action:
        'Lower --max-pods on these nodes, or keep the former reserve with "--kube-reserved memory=200Mi".',
    },
  },
  {
    id: 'service-ranges',
    section: BEFORE,
    check: {
      change: 'From feature level 5 on, every ServiceCIDR supplies addresses.',
      find: dormantServiceRanges,
      action: 'Delete the ServiceCIDRs that you do not want to use.',
    },
  },
  {
    id: 'external-addresses',
    section: BEFORE,
    check: {
      change:
        "Nodes ignore a Service's external address that lies in the pod range or the Service range.",
      find: internalExternalAddresses,
      action: 'Give these Services an address outside those ranges.',
    },
  },
  {
    id: 'connect-rules',
    section: BEFORE,
    check: {
      change:
        'Admission policies now apply to exec, attach, port-forward and proxy requests, and webhooks to nodes/proxy. The object of such a request has no metadata.',
      find: rulesForConnections,
      action: 'Name only the operations that each rule is meant for.',
    },
  },
  {
    id: 'session-webhooks',
    section: BEFORE,
    check: {
      change:
        'A webhook with an objectSelector is no longer called for exec and other CONNECT requests.',
      find: skippedSessionWebhooks,
      action: 'Before the upgrade, remove the objectSelector from each webhook that guards exec.',
    },
  },
  {
    id: 'audit-annotations',
    section: BEFORE,
    check: {
      change:
        'Under "failurePolicy: Fail", an error in the auditAnnotations of a policy denies the request.',
      find: policiesWithAuditAnnotations,
      action: 'Guard optional fields in these expressions with has().',
    },
  },
  {
    id: 'pod-limits',
    section: BEFORE,
    check: {
      change:
        "A container without a limit gets its pod's spec.resources.limits, without a restart.",
      find: workloadsWithPodLimits,
      action: "Before the upgrade, make sure that the containers fit into the pod's limits.",
    },
  },
  {
    id: 'device-taints',
    section: BEFORE,
    byHand: {
      reason: 'clients',
      text: 'Taints that DRA drivers publish are obeyed, and NoExecute evicts pods.',
      when: hasAny('resourceslices'),
    },
  },
  {
    id: 'applications-040',
    section: BEFORE,
    byHand: {
      reason: 'clients',
      text: "The API reports Kubernetes 1.37 and refuses more invalid values, and an image must have the node's architecture.",
    },
  },
  {
    id: 'charts-040',
    section: BEFORE,
    byHand: {
      reason: 'sources',
      text: 'Skein undoes changes that kubectl makes to the objects of HelmCharts.',
      when: hasAny('helmcharts'),
    },
  },
  {
    id: 'backups-040',
    section: BEFORE,
    byHand: {
      reason: 'plans',
      text: 'A backup briefly freezes pods that write to a local volume, and reports a schedule that selects no claim.',
      when: hasAny('backupschedules'),
    },
  },
  {
    id: 'chaos-040',
    section: BEFORE,
    byHand: {
      reason: 'sources',
      text: 'Chaos experiments and game days have stricter guards and limits.',
      when: hasAny('gamedays', 'experimentrecords', 'injections', 'schedules', 'workflows'),
    },
  },
  {
    id: 'mixed-040',
    section: DURING,
    byHand: {
      reason: 'plans',
      text: 'Use the features of 0.5.0 only when all nodes are upgraded.',
    },
  },
  {
    id: 'fleet-040',
    section: DURING,
    byHand: {
      reason: 'plans',
      text: 'A hub or site of 0.4.0 limits what Bundles and key rotations can do.',
      when: hasAny('sites', 'hubs', 'bundles'),
    },
  },
  {
    id: 'old-backup-runs',
    section: AFTER,
    byHand: {
      reason: 'unchecked',
      text: 'Backup runs of 0.4.0 may be damaged although they are Completed. After the upgrade, make a run with --verify.',
      when: hasAny('backupschedules', 'backupruns'),
    },
  },
  {
    id: 'routed-pools',
    section: AFTER,
    byHand: {
      reason: 'machines',
      text: "An AddressPool outside the nodes' networks needs the annotation skein.io/routed=true.",
      when: hasAny('addresspools'),
    },
  },
  {
    id: 'fleet-after-040',
    section: AFTER,
    byHand: {
      reason: 'plans',
      text: "A site must grant a new role before its hub can manage its backups. A Bundle's chart may hold the secrets of fleet.yaml.",
      when: hasAny('sites', 'hubs', 'bundles'),
    },
  },
  {
    id: 'volumes-040',
    section: AFTER,
    byHand: {
      reason: 'unchecked',
      text: 'Replicated volumes that are older than a week are scrubbed at once. If their copies differ, you have to choose a copy.',
      when: hasAny('replicatedvolumes'),
    },
  },
  {
    id: 'kept-data',
    section: AFTER,
    byHand: {
      reason: 'plans',
      text: 'Deleted volumes are kept for a day, and the logs of removed containers for a week.',
    },
  },
  {
    id: 'downgrade-040',
    section: 'before-a-downgrade-to-040',
    byHand: { reason: 'plans', text: 'Going back to 0.4.0 needs preparation.' },
  },
];
