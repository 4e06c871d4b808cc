/** Warns of settings that are meant for a program which the cluster does not have. */

import { LOCAL_PROVISIONER, storageClassOf } from '../../resources/core/volumes/storage.ts';
import {
  findForeignSetting,
  type SettingLocation,
} from '../../resources/foreign/object-settings.ts';
import type {
  IngressClass,
  PersistentVolumeClaim,
  Service,
  StatefulSet,
  StorageClass,
} from '../../resources/generated/kinds.ts';
import { ineffectiveFields } from '../../resources/storage/sized-local.ts';
import type { KubeObject } from '../../resources/types.ts';
import { objectKey } from '../../store/keys.ts';
import { warnOnce } from '../objects/context.ts';
import { templateIn, templatePath } from './look-up.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';

type Check = (request: AdmissionRequest) => void;
type Metadata = Pick<KubeObject['metadata'], 'annotations' | 'labels'>;

const CLASSES = { group: 'storage.k8s.io', plural: 'storageclasses' };
/**
 * Values that only ask for the default behavior, and so need no warning. Podman's manifest
 * generator writes many of them.
 */
const IDLE_VALUE = /^(false|local)?$/i;

/** By the name of a built-in kind. */
const CHECKS: Readonly<Record<string, Check>> = {
  Pod: (request) => checkMetadata(request, 'Pod metadata', request.object.metadata),
  Node: (request) => checkMetadata(request, 'Node metadata', request.object.metadata),
  PersistentVolumeClaim: (request) => checkClaim(request, request.object as PersistentVolumeClaim),
  StatefulSet(request) {
    for (const claim of (request.object as StatefulSet).spec.volumeClaimTemplates ?? [])
      checkClaim(request, claim);
  },
  ConfigMap(request) {
    const { namespace, name } = request.object.metadata;
    check(request, 'ConfigMap name', ['ConfigMap', `${namespace}/${name}`]);
  },
  IngressClass(request) {
    const { controller = '' } = (request.object as IngressClass).spec;
    check(request, 'IngressClass controller', ['spec.controller', controller]);
  },
  Service(request) {
    const { metadata, spec } = request.object as Service;
    if (spec.type !== 'LoadBalancer') return;
    const { loadBalancerClass: name } = spec;
    if (name === undefined) checkMetadata(request, 'Service metadata', metadata);
    else check(request, 'loadBalancerClass', ['spec.loadBalancerClass', name]);
  },
  StorageClass(request) {
    const { metadata, provisioner } = request.object as StorageClass;
    checkMetadata(request, 'StorageClass metadata', metadata);
    check(request, 'provisioner', ['provisioner', provisioner]);
    if (provisioner !== LOCAL_PROVISIONER) return;
    for (const [field, advice] of ineffectiveFields(request.object as StorageClass))
      warnOnce(request.context, `${field} has no effect with ${provisioner}: ${advice}`);
  },
};

/** Never refuses: the program may be installed later. */
export const foreignSettings: AdmissionPlugin = {
  name: 'ForeignSettings',
  handles: ({ kind, subresource }, operation) =>
    operation !== 'delete' &&
    subresource === undefined &&
    kind.custom === undefined &&
    (Object.hasOwn(CHECKS, kind.kind) || templatePath(kind) !== undefined),
  validate(request) {
    const { kind } = request.target;
    CHECKS[kind.kind]?.(request);
    const template = templateIn(kind, request.object) as { metadata?: Metadata } | undefined;
    checkMetadata(request, 'Pod metadata', template?.metadata);
  },
};

function checkClaim(request: AdmissionRequest, claim: PersistentVolumeClaim): void {
  checkMetadata(request, 'Claim metadata', claim.metadata);
  const name = storageClassOf(claim);
  // A claim that names its volume needs no class.
  if (!name || claim.spec.volumeName || !findForeignSetting('storageClassName', name)) return;
  if (request.verbs.store.get(objectKey({ ...CLASSES, name })) === undefined)
    check(request, 'storageClassName', ['storageClassName', name]);
}

function checkMetadata(
  request: AdmissionRequest,
  place: SettingLocation,
  metadata: Metadata = {},
): void {
  const { annotations = {}, labels = {} } = metadata;
  for (const [field, texts] of Object.entries({ annotation: annotations, label: labels }))
    for (const [key, value] of Object.entries(texts))
      if (!IDLE_VALUE.test(value)) check(request, place, [field, key]);
}

function check(
  { verbs, context }: AdmissionRequest,
  place: SettingLocation,
  [field, text]: readonly [field: string, text: string],
): void {
  const setting = findForeignSetting(place, text);
  if (setting === undefined) return;
  const { name, traces = [] } = setting.product;
  if (traces.some((trace) => verbs.store.get(objectKey(trace)) !== undefined)) return;
  warnOnce(context, `${field} ${text} is for ${name}, which this cluster lacks: ${setting.advice}`);
}
