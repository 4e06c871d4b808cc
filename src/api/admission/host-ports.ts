/**
 * Host ports of pods: refuses the ports on which nodes listen, and node ports of other namespaces'
 * Services. With `hostNetwork`, a container port is a host port as well, and would keep a
 * restarting node from listening. Pods are refused; a workload's creator gets a warning, and its
 * controller reports the refusal of its pods as an Event.
 */

import { whyNoHostPort } from '../../contracts/cluster-addresses.ts';
import { invalid } from '../../resources/common/field-errors.ts';
import { MIRROR_ANNOTATION } from '../../resources/core/pod/validation/pod-annotations.ts';
import type { ContainerPort, Pod, PodSpec, Service } from '../../resources/generated/kinds.ts';
import type { FieldError } from '../../resources/types.ts';
import { objectKey } from '../../store/keys.ts';
import { invalid as refusal, subjectOf } from '../status.ts';
import { nodePortKey, nodePortRangeOf } from './allocator.ts';
import { templateIn, templatePath } from './look-up.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';

const TAKEN =
  'is the node port of a Service in another namespace; choose another host port, best below the range of node ports';

export const hostPorts: AdmissionPlugin = {
  name: 'HostPorts',
  handles: ({ kind, subresource }, operation) =>
    subresource === undefined &&
    ((operation === 'create' && kind.group === '' && kind.kind === 'Pod') ||
      (operation !== 'delete' && templatePath(kind) !== undefined)),
  validate(request) {
    const { target, object, context } = request;
    const path = templatePath(target.kind);
    if (path === undefined) {
      // A static pod runs regardless of the API; its node omits the port.
      if (object.metadata.annotations?.[MIRROR_ANNOTATION] !== undefined) return;
      const errors = hostPortErrors(request, (object as Pod).spec, 'spec');
      if (errors.length > 0) throw refusal(subjectOf(target), object.metadata.name, errors);
      return;
    }
    const spec = templateIn(target.kind, object)?.spec;
    if (spec === undefined) return;
    for (const { field, badValue, detail } of hostPortErrors(
      request,
      spec,
      `${path.join('.')}.spec`,
    )) {
      const text = `${field}: pods with host port ${badValue} will be refused: ${detail}`;
      if (!context.warnings.includes(text)) context.warnings.push(text);
    }
  },
};

function hostPortErrors(request: AdmissionRequest, spec: PodSpec, field: string): FieldError[] {
  return (['initContainers', 'containers'] as const).flatMap((list) =>
    (spec[list] ?? []).flatMap(({ ports = [] }, index) =>
      ports.flatMap((port, position) => {
        // On the host network, `hostPort` defaults to `containerPort` in pods, not in templates.
        const key = spec.hostNetwork === true && !port.hostPort ? 'containerPort' : 'hostPort';
        const why = whyRefused(request, spec, { ...port, hostPort: port[key] ?? 0 });
        const at = `${field}.${list}[${index}].ports[${position}].${key}`;
        return why === undefined ? [] : [invalid(at, port[key], why)];
      }),
    ),
  );
}

function whyRefused(
  request: AdmissionRequest,
  { hostNetwork }: PodSpec,
  { hostPort = 0, protocol }: ContainerPort,
): string | undefined {
  if (hostPort === 0) return undefined;
  const own = whyNoHostPort(request.verbs.settings.clusterAddresses(), {
    protocol,
    port: hostPort,
  });
  // A socket on the host itself does not disturb a node port, whose traffic is translated earlier.
  if (own !== undefined || hostNetwork === true) return own;
  return isNodePortElsewhere(request, hostPort, protocol) ? TAKEN : undefined;
}

/** True if a Service of another namespace holds the node port, for the same protocol. */
function isNodePortElsewhere(
  { verbs, object, checks }: AdmissionRequest,
  port: number,
  protocol = 'TCP',
): boolean {
  const key = nodePortKey(port);
  // Look up the allocation even for a port outside the node port range: a Service keeps its port
  // when the range is narrowed.
  const held = verbs.store.get(key);
  if (held === undefined) {
    const { first, last } = nodePortRangeOf(verbs);
    if (port < first || port > last) return false;
    // If a Service takes it in the meantime, admission runs again.
    if (!checks.some((check) => check.key === key)) checks.push({ key, is: 'absent' });
    return false;
  }
  const { namespace, name = '' } = held.object as { namespace?: string; name?: string };
  if (namespace === object.metadata.namespace) return false;
  const found = verbs.store.get(objectKey({ group: '', plural: 'services', namespace, name }));
  const ports = (found?.object as Service | undefined)?.spec.ports ?? [];
  return ports.some((one) => one.nodePort === port && (one.protocol ?? 'TCP') === protocol);
}
