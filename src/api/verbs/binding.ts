/** pods/binding: the scheduler assigns a pod to a node, once. */

import { fieldErrorText, notSupported, required } from '../../resources/common/field-errors.ts';
import { validateLabels } from '../../resources/common/metadata-validation.ts';
import type { Binding, Pod, PodCondition } from '../../resources/generated/kinds.ts';
import type { KubeObject } from '../../resources/types.ts';
import { admitOwn } from '../admission/chain.ts';
import type { VerbRequest } from '../admission/types.ts';
import { decodeTyped } from '../objects/body.ts';
import type { ApiContext } from '../objects/context.ts';
import { nowIso } from '../objects/context.ts';
import { cloneJson } from '../objects/json.ts';
import { badRequest, conflict, preconditionFailed } from '../status.ts';
import type { ObjectAnswer, Target } from '../types.ts';
import { changeObject, type Plan } from './change.ts';
import { agreeOnNamespace } from './create.ts';

const EXPECTED = {
  kind: 'Binding',
  group: '',
  version: 'v1',
  schema: 'io.k8s.api.core.v1.Binding',
};
const SUBJECT = { group: '', plural: 'pods/binding' };

/** Assigns the pod to the node that the body's Binding names. */
export async function createBinding(request: VerbRequest, body: unknown): Promise<ObjectAnswer> {
  const { verbs, context, target } = request;
  const binding = decodeTyped(context, EXPECTED, body) as Binding;
  agreeOnNamespace(target, binding);
  const name = target.name ?? binding.metadata.name;
  if ((binding.metadata.name ?? '') !== name) {
    throw badRequest('name in URL does not match name in Binding object');
  }
  const write = { operation: 'create', own: EXPECTED, object: binding } as const;
  await admitOwn({ ...request, target: { ...target, name } }, write);
  const node = nodeOf(binding);
  const [invalidLabel] = validateLabels(binding.metadata.labels, 'metadata.labels');
  if (invalidLabel !== undefined) throw badRequest(fieldErrorText(invalidLabel));
  const { subresource: _binding, ...rest } = target;
  const pod: Target = { ...rest, name };
  await changeObject({ ...request, target: pod }, (old) =>
    planBinding(verbs, { old, binding, node }),
  );
  const status = { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Success', code: 201 };
  return { code: 201, bytes: Buffer.from(JSON.stringify(status), 'utf8') };
}

function nodeOf(binding: Binding): string {
  const { kind = '', name: node = '' } = binding.target ?? {};
  if (kind !== '' && kind !== 'Node') {
    throw badRequest(fieldErrorText(notSupported('target.kind', kind, ['Node', '<empty>'])));
  }
  if (node === '') throw badRequest(fieldErrorText(required('target.name')));
  return node;
}

type Bind = { readonly old: KubeObject; readonly binding: Binding; readonly node: string };

function planBinding(verbs: ApiContext, { old, binding, node }: Bind): Plan {
  const pod = cloneJson(old) as Pod;
  const { name, uid, resourceVersion, deletionTimestamp } = pod.metadata;
  const wantedUid = binding.metadata.uid ?? '';
  if (wantedUid !== '' && wantedUid !== uid) {
    throw preconditionFailed({ group: '', plural: 'pods' }, name, {
      what: 'UID',
      wanted: wantedUid,
      found: uid,
    });
  }
  const wantedVersion = binding.metadata.resourceVersion ?? '';
  if (wantedVersion !== '' && wantedVersion !== resourceVersion) {
    throw preconditionFailed({ group: '', plural: 'pods' }, name, {
      what: 'ResourceVersion',
      wanted: wantedVersion,
      found: resourceVersion,
    });
  }
  if (deletionTimestamp !== undefined) {
    throw conflict(SUBJECT, name, `pod ${name} is being deleted, cannot be assigned to a host`);
  }
  const assigned = pod.spec.nodeName ?? '';
  if (assigned !== '') {
    throw conflict(
      SUBJECT,
      name,
      `pod ${name} is already assigned to node ${JSON.stringify(assigned)}`,
    );
  }
  if ((pod.spec.schedulingGates ?? []).length > 0) {
    throw conflict(SUBJECT, name, `pod ${name} has non-empty .spec.schedulingGates`);
  }
  pod.spec.nodeName = node;
  if (binding.metadata.annotations !== undefined) {
    pod.metadata.annotations = { ...pod.metadata.annotations, ...binding.metadata.annotations };
  }
  if (binding.metadata.labels !== undefined) {
    pod.metadata.labels = { ...pod.metadata.labels, ...binding.metadata.labels };
  }
  pod.status = { ...pod.status, conditions: scheduledConditions(pod, nowIso(verbs.clock)) };
  delete pod.status.nominatedNodeName;
  return { object: pod };
}

function scheduledConditions(pod: Pod, now: string): PodCondition[] {
  const others = (pod.status?.conditions ?? []).filter(({ type }) => type !== 'PodScheduled');
  return [...others, { type: 'PodScheduled', status: 'True', lastTransitionTime: now }];
}
