/**
 * Warnings about duplicate and overlapping container ports: the containers of a pod share its
 * network.
 */
import type { ContainerPort, PodSpec } from '../../generated/kinds.ts';

/**
 * Number of earlier definitions of a port that later ones are compared with; comparing all pairs
 * could yield millions of warnings.
 */
const OVERLAPS_MAX = 50;

type DeclaredPort = { readonly port: ContainerPort; readonly at: string };

/** Warnings about the ports of a pod's containers. */
export function portWarnings(spec: PodSpec, field: string): string[] {
  const allDeclared = (['initContainers', 'containers'] as const).flatMap((list) =>
    (spec[list] ?? []).flatMap(({ ports = [] }, index) =>
      ports.map((port, position): DeclaredPort => {
        return { port, at: `${field}.${list}[${index}].ports[${position}]` };
      }),
    ),
  );
  // Only ports with the same number can overlap, and a port name refers to its first definition.
  const byNumber = new Map<string, DeclaredPort[]>();
  const byName = new Map<string, DeclaredPort>();
  return allDeclared.flatMap((declared) => {
    const { name = '', containerPort, protocol } = declared.port;
    const number = `${containerPort}/${protocol}`;
    const same = byNumber.get(number) ?? [];
    const warnings = [
      ...addressWarnings(declared),
      ...same.flatMap((before) => overlapWarnings(declared, before)),
      ...nameWarnings(declared, byName.get(name)),
    ];
    if (same.length < OVERLAPS_MAX) byNumber.set(number, [...same, declared]);
    if (name !== '' && !byName.has(name)) byName.set(name, declared);
    return warnings;
  });
}

function addressWarnings({ port, at }: DeclaredPort): string[] {
  const { name = '', hostPort = 0, containerPort, protocol = 'TCP', hostIP = '' } = port;
  if (hostIP === '' || hostPort !== 0) return [];
  const text = `Name:${name} HostPort:0 ContainerPort:${containerPort} Protocol:${protocol} HostIP:${hostIP}`;
  return [`${at}: hostIP set without hostPort: {${text}}`];
}

function overlapWarnings({ port, at }: DeclaredPort, before: DeclaredPort): string[] {
  const other = before.port;
  const [hostPort = 0, otherPort = 0] = [port.hostPort, other.hostPort];
  const [hostIP = '', otherIP = ''] = [port.hostIP, other.hostIP];
  const said = (what: string) => [`${at}: ${what} port definition with ${before.at}`];
  if (hostPort === otherPort && hostIP === otherIP) return said('duplicate');
  if (hostPort === 0 || otherPort === 0) return said('overlapping');
  // One binds all host addresses and the other a single one: it is ambiguous which container
  // receives that address's traffic.
  const isAmbiguous = hostPort === otherPort && (hostIP === '' || otherIP === '');
  return isAmbiguous ? said('dangerously ambiguous') : [];
}

function nameWarnings(
  { port: { name = '' }, at }: DeclaredPort,
  before: DeclaredPort | undefined,
): string[] {
  if (before === undefined) return [];
  const first = before.at;
  const why = `services and probes that select ports by name will use ${first}`;
  return [`${at}: duplicate port name "${name}" with ${first}, ${why}`];
}
