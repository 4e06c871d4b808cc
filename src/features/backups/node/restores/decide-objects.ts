/** Converts an object from a backed-up namespace into the object that a Restore creates. Pure. */

import { CLAIMS, type Saved, untie, withoutClusterIps } from '../../../../extension/portable.ts';
import type { KindMap } from '../../../../resources/generated/kinds.ts';
import { RESTORED_BY } from '../../../../resources/storage/restored-claims.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { renewedClaim } from '../../kinds/renewed-claim.ts';
import type { Restore } from '../../kinds/restore.ts';

/** The object to create, followed by the one to try if the API refuses it. */
export function copiesOf(saved: Saved, restore: Restore): [KubeObject, ...KubeObject[]] {
  const copy = plainCopy(saved, restore);
  switch (saved.resource) {
    case CLAIMS:
      return [renewedClaim(copy as KindMap['PersistentVolumeClaim'], restore)];
    case 'services': {
      const fresh = withoutAllocations(copy as KindMap['Service']);
      return restore.spec.newName === undefined ? [copy, fresh] : [fresh];
    }
    case 'rolebindings.rbac.authorization.k8s.io':
      for (const subject of (copy as KindMap['RoleBinding']).subjects ?? []) {
        if (subject.namespace === restore.spec.namespace)
          subject.namespace = copy.metadata.namespace;
      }
  }
  untie({ resource: saved.resource, object: copy });
  return [copy];
}

/** A deep copy under its new name, without what the API or controllers have set. */
function plainCopy({ resource, object }: Saved, restore: Restore): KubeObject {
  const { metadata, status: _, ...rest } = structuredClone(object) as KindMap['Pod'];
  const { namespace = '', claim, newName } = restore.spec;
  const key =
    claim !== undefined
      ? { namespace, name: newName ?? claim }
      : resource === 'namespaces'
        ? { name: newName ?? namespace }
        : { namespace: newName ?? namespace, name: metadata.name };
  const annotations = { ...metadata.annotations, [RESTORED_BY]: restore.metadata.uid ?? '' };
  return { ...rest, metadata: { ...key, labels: metadata.labels, annotations } };
}

function withoutAllocations(service: KindMap['Service']): KindMap['Service'] {
  const { healthCheckNodePort: _, ...spec } = withoutClusterIps(service).spec;
  const ports = spec.ports?.map(({ nodePort: _nodePort, ...port }) => port);
  return { ...service, spec: { ...spec, ports } };
}
