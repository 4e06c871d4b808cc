/** Output of `skein lost-writes`: a table, or manifests for kubectl. Pure. */

import { stringify } from 'yaml';
import { atOnce } from '../lib/event-loop/time-budget.ts';
import { stringifyJsonInSteps } from '../lib/exact-json.ts';
import type { Manifest } from '../recovery/returning/lost-writes.ts';
import type { KeptWrite, KeptWrites } from '../recovery/returning/lost-writes-file.ts';
import { BIND_COMPLETED } from '../resources/core/volumes/storage.ts';
import type { PersistentVolume } from '../resources/generated/kinds.ts';
import {
  REGISTRATION_PREFIX,
  REPLICATED_DRIVER,
} from '../resources/storage/replicated/replicated-volume.ts';
import { escapeControls, formatTable } from './output.ts';

const IN_CLUSTER = {
  absent: 'absent',
  unchanged: 'as before the recovery',
  changed: 'written since the recovery',
} as const;
/**
 * The resources whose manifests are printed first, because other objects depend on them. A
 * StatefulSet that is applied before its claims would create empty ones.
 */
const FIRST = [
  'namespaces',
  'customresourcedefinitions.apiextensions.k8s.io',
  'persistentvolumeclaims',
];
const SET_BY_SERVER = [
  ...['uid', 'resourceVersion', 'generation', 'creationTimestamp', 'managedFields'],
  'ownerReferences',
];

/** One table for each file; routine writes are only counted, unless `all`. */
export function describeKeptWrites(files: readonly KeptWrites[], all: boolean): string {
  if (files.length === 0) return 'this machine has no file of lost writes';
  const describe = ({ file, writes }: KeptWrites): string[] => {
    const rows = writes
      .filter(({ routine }) => all || !routine)
      .map(({ resource, namespace, name, change, inCluster }) => [
        ...[resource, namespace, escapeControls(name)],
        ...[change, IN_CLUSTER[inCluster]],
      ]);
    const hidden = writes.length - rows.length;
    const header = ['RESOURCE', 'NAMESPACE', 'NAME', 'WRITE', 'IN THE CLUSTER AT THE RETURN'];
    return [
      file,
      ...(rows.length > 0 ? [formatTable(header, rows)] : []),
      ...(hidden > 0
        ? [`routine writes (events, statuses, objects of controllers): ${hidden}; --all lists them`]
        : []),
    ];
  };
  return files.map((file) => describe(file).join('\n')).join('\n\n');
}

/** Returns the writes as one line of JSON, in which 64-bit integers keep their exact value. */
export function toJson(writes: readonly KeptWrite[]): string {
  const shown = writes.map(({ encrypted: _, ...write }) => write);
  return `${atOnce(stringifyJsonInSteps({ writes: shown }))}\n`;
}

/** Returns YAML documents for `kubectl apply`, and a remark on each write that has none. */
export function manifestsOf(writes: readonly KeptWrite[]): { yaml: string; remarks: string[] } {
  const documents: string[] = [];
  const remarks: string[] = [];
  const rank = ({ resource }: KeptWrite) => (FIRST.includes(resource) ? 0 : 1);
  for (const write of writes.toSorted((one, other) => rank(one) - rank(other))) {
    const { resource, namespace, name, change, object } = write;
    const named = escapeControls(`${resource} ${name}${namespace ? ` -n ${namespace}` : ''}`);
    if (resource.endsWith('.skein')) {
      remarks.push(`${named} is a record of Skein; repeat the skein command that wrote it`);
    } else if (change === 'deleted') {
      remarks.push(`${named} was deleted; to repeat that: kubectl delete ${named}`);
    } else if (object === undefined) {
      remarks.push(`${named} is left out; --show-secrets prints it`);
    } else if (isUnknownReplicated(write)) {
      remarks.push(
        `${named} is left out, since it would start empty; its data is the file system in volumes/replicated/${escapeControls(name)}/image of its nodes' data directories`,
      );
    } else {
      const { status: _, ...rest } = unbound(resource, object);
      const kept = Object.entries(rest.metadata ?? {}).filter(
        ([key]) => !SET_BY_SERVER.includes(key),
      );
      // kubectl reads YAML 1.1, in which an unquoted `no` is a boolean.
      const manifest = { ...rest, metadata: Object.fromEntries(kept) };
      documents.push(`---\n${stringify(manifest, { version: '1.1', lineWidth: 0 })}`);
    }
  }
  return { yaml: documents.join(''), remarks };
}

/**
 * True for a replicated volume that the cluster does not have. Recreated from its manifest, the
 * volume would get a new uid, and its nodes would replace their copies of the data.
 */
function isUnknownReplicated({ resource, inCluster, object }: KeptWrite): boolean {
  if (inCluster !== 'absent') return false;
  if (resource !== 'persistentvolumes') return resource === 'replicatedvolumes.skein.io';
  return (object as PersistentVolume).spec?.csi?.driver === REPLICATED_DRIVER;
}

/**
 * Removes the fields that tie an object to the former uid of a claim or volume, since a recreated
 * object gets a new uid. A claim and its PersistentVolume then bind by name. A volume that kept the
 * claim's former uid would be released, and its data deleted.
 *
 * A Node loses the annotations that register its copies of replicated volumes, because a registered
 * copy would be deleted too if its volume was lost.
 */
function unbound(resource: string, object: Manifest): Manifest & { readonly spec?: unknown } {
  if (resource === 'nodes' && object.metadata?.annotations) {
    const kept = Object.entries(object.metadata.annotations).filter(
      ([key]) => !key.startsWith(REGISTRATION_PREFIX),
    );
    return { ...object, metadata: { ...object.metadata, annotations: Object.fromEntries(kept) } };
  }
  if (resource === 'persistentvolumeclaims') {
    const { [BIND_COMPLETED]: _, ...annotations } = object.metadata?.annotations ?? {};
    return { ...object, metadata: { ...object.metadata, annotations } };
  }
  const { spec } = object as PersistentVolume;
  if (resource !== 'persistentvolumes' || spec?.claimRef === undefined) return object;
  const { uid: _uid, resourceVersion: _version, ...claimRef } = spec.claimRef;
  return { ...object, spec: { ...spec, claimRef } };
}
