/** Joins the hops of a client's path to a verdict: entry address, proxy, pods. */

import { isIngressService } from '../../../../../agents/cluster/ingress/decide-service.ts';
import {
  balancerCondition,
  EXCLUDE_LABEL,
  isExcluded,
} from '../../../../../agents/common/load-balancers.ts';
import { addressesOfNode } from '../../../../../agents/common/node-addresses.ts';
import type { Socket } from '../../../../../agents/common/routing/model.ts';
import { parseKey } from '../../../../client/keys.ts';
import { endsStep, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import { familyOf } from '../../../../lib/ip.ts';
import { isServedByNodes } from '../../../../resources/core/dns-service.ts';
import type { Service, ServicePort } from '../../../../resources/generated/kinds.ts';
import { type Finding, isFault, msSince, unknown } from '../../common/diagnosis.ts';
import type { World } from '../../common/explainer.ts';
import { lookUp } from '../../common/lookups.ts';
import { titleOf } from '../../common/refs.ts';
import { PROBE_MISSED } from '../../unobserved.ts';
import { gravest, hasService, type Served, type Use } from '../served.ts';
import { locate, locateOnNode } from './addresses.ts';
import { type Entry, tryEntry } from './entries.ts';
import { nodeOf, notProbed, type PodPort, pending, SETTLING_MS, settledNodesOf } from './hops.ts';
import { otherNodeFor, type Targets, targetsOf, tryPod } from './pods.ts';
import { tryResolvers } from './resolvers.ts';

/** The sockets and backends of an Ingress, a Gateway or a route. */
export type Path = { readonly sockets: Iterable<Socket>; readonly uses: Iterable<Use> };

type Entered = { readonly findings: Finding[]; readonly holders: string[] };

/** The reason of an ingress Service, which is probed with each Ingress and Gateway behind it. */
export const INGRESS_SERVICE_REASON = 'IngressService';

/** This limit and the next apply to each object. */
const PORTS_MAX = 16;
const BACKENDS_MAX = 32;
/** The most proxies from which each pod is probed. */
const SENDERS_MAX = 3;
const EVIDENCE_MAX = 20;

/** Probes a Service that has endpoints. Returns the finding `healthy` if the probes confirm it. */
export function* probeService(service: Service, healthy: Finding, world: World): Steps<Finding> {
  const title = titleOf(service);
  if (isServedByNodes(service)) return conclude(title, tryResolvers(world), healthy);
  if (isIngressService(service))
    return conclude(
      title,
      [unknown(INGRESS_SERVICE_REASON, 'ask about an Ingress or Gateway behind it')],
      healthy,
    );
  const { ports = [], clusterIP, internalTrafficPolicy } = service.spec;
  const findings = beyond(ports.length, PORTS_MAX, 'ports');
  let closedPorts = 0;
  for (const port of ports.slice(0, PORTS_MAX)) {
    const isTcp = (port.protocol ?? 'TCP') === 'TCP';
    const { pods, hosts, notes }: Targets = isTcp
      ? yield* targetsOf(service, port, world)
      : { pods: [], notes: [notProbed(`${port.protocol} port ${port.port} cannot be probed`)] };
    const ofPods: Finding[] = [];
    for (const pod of pods) {
      const senders = internalTrafficPolicy === 'Local' ? [] : otherNodeFor(pod, world);
      ofPods.push(...(yield* tryPod(pod, senders, world)));
    }
    const entered = yield* tryEntries({ service, servicePort: port, behind: pods }, world, hosts);
    // A probe of an entry address ends at a pod. If a pod fails, the entry's failure is only an
    // effect.
    const isEffect = ({ reason }: Finding) =>
      reason === 'EntryUnreachable' && ofPods.some(({ severity }) => severity !== 'ok');
    findings.push(...notes, ...ofPods, ...entered.findings.filter((one) => !isEffect(one)));
    if (ofPods.some(({ reason }) => reason === 'NotListening')) closedPorts++;
  }
  // A closed port is only a warning if other ports are open, since charts declare ports that their
  // settings leave unused. It is no fault for a headless Service, which may exist only for its DNS
  // names.
  const soften = (finding: Finding): Finding => {
    if (finding.reason !== 'NotListening') return finding;
    if (clusterIP === 'None') return notProbed(finding.cause);
    return closedPorts < ports.length ? { ...finding, severity: 'warning' } : finding;
  };
  return conclude(title, findings.map(soften), healthy);
}

/**
 * Returns the verdict on an object that proxies serve. `found` is the finding from the cluster's
 * state, and stands unless probes show something worse. Without `found`, the verdict is the
 * finding `healthy`, if the probes confirm it.
 */
export function* probeServed(
  of: Served,
  path: Path,
  { found, healthy }: { readonly found: Finding | undefined; readonly healthy: Finding },
): Steps<Finding> {
  if (found?.severity === 'error' || found?.severity === 'critical') return found;
  const { findings, holders } = yield* trySockets([...new Set(path.sockets)], of.world);
  const senders = [...new Set(holders)].slice(0, SENDERS_MAX);
  findings.push(...(yield* tryBackends(path.uses, senders, of.world)));
  const isEarly = msSince(of.world, of.object.metadata.creationTimestamp) < SETTLING_MS;
  const probed = conclude(of.title, isEarly ? findings.map(asEarly) : findings, healthy);
  if (found === undefined || isFault(probed)) return probed;
  const { missedProbe } = probed;
  return missedProbe !== undefined && !isFault(found) ? probed : { ...found, missedProbe };
}

function* trySockets(sockets: readonly Socket[], world: World): Steps<Entered> {
  const all: Entered = { findings: beyond(sockets.length, PORTS_MAX, 'ports'), holders: [] };
  for (const { ingressService, port, protocol } of sockets.slice(0, PORTS_MAX)) {
    const service = world.client.informer('Service').get(parseKey(ingressService));
    const servicePort = service && protocol !== 'UDP' && tcpPortOf(service, port);
    if (!service || !servicePort) {
      all.findings.push(notProbed(`${protocol} port ${port} cannot be probed`));
      continue;
    }
    const { findings, holders } = yield* tryEntries(
      { service, servicePort, behind: 'proxy' },
      world,
    );
    all.findings.push(...findings);
    all.holders.push(...holders);
  }
  return all;
}

function* tryBackends(
  uses: Iterable<Use>,
  proxies: readonly string[],
  world: World,
): Steps<Finding[]> {
  const findings: Finding[] = [];
  const seen = new Set<string>();
  for (const { backend } of uses) {
    const { namespace, service: name, port } = backend;
    if (endsStep()) yield;
    if (seen.has(`${namespace}/${name}:${port}`)) continue;
    if (seen.add(`${namespace}/${name}:${port}`).size > BACKENDS_MAX) break;
    const service = hasService(backend) ? lookUp(world, 'Service', { namespace, name }) : 'missing';
    const used = typeof service !== 'string' && tcpPortOf(service, port);
    if (typeof service === 'string' || !used) {
      findings.push(notProbed('a backend or auth-url outside the cluster is not probed'));
      continue;
    }
    const { pods, notes } = yield* targetsOf(service, used, world);
    findings.push(...notes);
    for (const pod of pods) {
      const senders = proxies.length > 0 ? proxies : otherNodeFor(pod, world);
      findings.push(...(yield* tryPod(pod, senders, world)));
      if (backend.tls) findings.push(evaluateTls(pod));
    }
  }
  return [...findings, ...beyond(seen.size, BACKENDS_MAX, 'backends')];
}

function* tryEntries(
  entry: Pick<Entry, 'service' | 'servicePort' | 'behind'>,
  world: World,
  hosts?: Targets['hosts'],
): Steps<Entered> {
  const { service, servicePort } = entry;
  const { addressesMax } = world.traffic;
  const { type, externalIPs = [] } = service.spec;
  const findings = externalIPs.length > 0 ? [notProbed('externalIPs are not probed')] : [];
  const holders: string[] = [];
  if (type !== 'LoadBalancer' && type !== 'NodePort') return { findings, holders };
  const port = (type === 'NodePort' && servicePort.nodePort) || servicePort.port;
  const addresses = addressesOf(entry, world, hosts);
  const isWaiting = type === 'LoadBalancer' && !service.status?.loadBalancer?.ingress?.length;
  if (addresses.length === 0)
    findings.push((isWaiting ? pending : notProbed)(`port ${port} has no IP address to try`));
  if (addresses.length > addressesMax)
    findings.push(
      notProbed(`only ${addressesMax} of its ${addresses.length} addresses are probed`),
    );
  const since =
    balancerCondition(service)?.lastTransitionTime ?? service.metadata.creationTimestamp;
  const ofNodesWithoutPod = new Set<Finding>();
  let isServed = false;
  for (const { address, node } of addresses.slice(0, addressesMax)) {
    const location =
      node === undefined ? locate(address, world) : locateOnNode(node, address, world);
    yield;
    if ('severity' in location) {
      findings.push(location);
      continue;
    }
    const found = yield* tryEntry({ ...entry, ...location, port }, world);
    findings.push(...(msSince(world, since) < SETTLING_MS ? found.map(asEarly) : found));
    if (location.holder !== undefined) holders.push(location.holder);
    isServed ||= found.length > 0 && found.every(({ severity }) => severity === 'ok');
    if (node !== undefined && !hosts?.has(node))
      for (const fault of found.filter(isFault)) ofNodesWithoutPod.add(fault);
  }
  const soften = (one: Finding) =>
    isServed && ofNodesWithoutPod.has(one) ? asClosedNode(one) : one;
  return { findings: findings.map(soften), holders };
}

function asClosedNode(fault: Finding): Finding {
  const text = `If the node is closed to clients on purpose, label it ${EXCLUDE_LABEL}=true`;
  return { ...fault, severity: 'warning', remedies: [...(fault.remedies ?? []), { text }] };
}

/**
 * Returns the addresses to probe. A node port is probed on the nodes of the pods, and with
 * externalTrafficPolicy Cluster on the other nodes too.
 */
function addressesOf(
  { service, servicePort, behind }: Pick<Entry, 'service' | 'servicePort' | 'behind'>,
  world: World,
  hosts: Targets['hosts'],
): { readonly address: string; readonly node?: string }[] {
  if (service.spec.type === 'LoadBalancer') {
    return (service.status?.loadBalancer?.ingress ?? []).flatMap(({ ip, ports }) =>
      ip && (ports?.some(({ port }) => port === servicePort.port) ?? true) ? { address: ip } : [],
    );
  }
  if (behind === 'proxy' || behind[0] === undefined) return [];
  const family = familyOf(behind[0].address);
  const ofPods = behind.map(({ node }) => node);
  const isTrusted = (node: string) => world.traffic.nodes.get(node)?.role !== 'untrusted-worker';
  const takesClients = (name: string) => {
    const node = nodeOf(world, name);
    return node !== undefined && !isExcluded(node);
  };
  const nodes =
    service.spec.externalTrafficPolicy === 'Local'
      ? [...ofPods, ...(hosts ?? [])].filter((node) => node !== undefined)
      : [...ofPods.filter(isTrusted), ...settledNodesOf(world).filter(takesClients)];
  return [...new Set(nodes)].flatMap((node) => {
    const found = nodeOf(world, node);
    const address = found && addressesOfNode(found).find((one) => familyOf(one) === family);
    return address ? { node, address } : [];
  });
}

/**
 * The finding for a TLS backend, whose handshake is never probed. A readiness probe in plain HTTP
 * is only a hint at a fault, since a port may speak both protocols, as Argo CD's does.
 */
function evaluateTls({ pod, port }: PodPort): Finding {
  const isPlain = pod.spec.containers.some(({ readinessProbe, ports }) => {
    const { scheme, port: asked } = readinessProbe?.httpGet ?? {};
    const named = ports?.find(({ name }) => name === asked)?.containerPort;
    return scheme === 'HTTP' && (named ?? asked) === port;
  });
  const hint = `; port ${port} of ${titleOf(pod)} answers its readiness probe in plain HTTP, so check that it also speaks TLS`;
  return notProbed(`the TLS handshake with its backend is not probed${isPlain ? hint : ''}`);
}

function conclude(title: string, findings: readonly Finding[], healthy: Finding): Finding {
  const missed = findings.find(({ reason }) => reason === PROBE_MISSED);
  // Among equally severe findings the first wins. Missed and pending probes come first, so that a
  // hop that is never probed does not hide them.
  const worst =
    gravest([missed, findings.find(({ reason }) => reason === 'Pending'), ...findings]) ??
    notProbed('it has no port of its own to try');
  const others = findings.filter((one) => one.severity === 'ok' || one.cause !== worst.cause);
  const lines = [...new Set(others.map(({ cause }) => `Probe: ${cause}`))].slice(0, EVIDENCE_MAX);
  const evidence = [...lines.map((text) => ({ text })), ...(healthy.evidence ?? [])];
  if (worst.severity === 'ok') return { ...healthy, evidence };
  const effect = isFault(worst) ? 'fails clients' : 'has no known fault, but is not verified';
  const missedProbe = missed && `${title} is not verified: ${missed.cause}`;
  return { ...worst, cause: `${title} ${effect}: ${worst.cause}`, evidence, missedProbe };
}

const asEarly = (finding: Finding): Finding =>
  isFault(finding) ? pending(`it is new, and so far ${finding.cause}`) : finding;

const beyond = (count: number, most: number, what: string): Finding[] =>
  count > most ? [notProbed(`only its first ${most} ${what} are probed`)] : [];

const tcpPortOf = ({ spec }: Service, port: number): ServicePort | undefined =>
  spec.ports?.find((one) => one.port === port && (one.protocol ?? 'TCP') === 'TCP');
