/** The valid exports of this cluster, and the connections of other clusters to their pods. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { Problem } from '../../../../../../agents/common/routing/gateway/conditions.ts';
import { keyOf, parseKey } from '../../../../../client/keys.ts';
import { hasCode, messageOf } from '../../../../../lib/errors.ts';
import {
  collect,
  runInSharedBudget,
  type Steps,
} from '../../../../../lib/event-loop/time-budget.ts';
import { bytesOf } from '../../../kinds/messages.ts';
import { SERVICE_EXPORTS, type ServiceExport } from '../../../kinds/multicluster.ts';
import { EXPORTS_MAX, type ExportedService } from '../../../kinds/services.ts';
import { type Flow, FlowLimits, type SocketAddress, shareOf } from '../flows/flow.ts';
import { byAffinity, type FlowRequest, refused } from '../flows/protocol.ts';
import { TCP } from '../flows/tcp.ts';
import { UDP } from '../flows/udp.ts';
import { decideExport } from './decide-export.ts';
import {
  addressesOf,
  type LocalService,
  readyEndpoints,
  selectingService,
  targetPortOf,
} from './local-service.ts';
import { type FleetSide, standsAside, whyNot } from './objects.ts';

type Backend = SocketAddress & { readonly pod: string };

const BY_SERVICE = 'fleet-selecting-service';
/** The size limit of all exports together, so that they fit into one report to the hub. */
const EXPORTS_BYTES_MAX = 30 * 1024;
/** The number of pods that are tried for one connection. */
const ATTEMPTS_MAX = 2;
const TOO_MANY = new Problem(
  'TooManyExports',
  `A cluster exports at most ${EXPORTS_MAX} Services, described in ${EXPORTS_BYTES_MAX} bytes, and older ones have used that up. Delete some.`,
);

export class Exporter {
  readonly #context: ControllerContext;
  readonly #side: FleetSide;
  readonly #limits = new FlowLimits();
  readonly #udpFlows = new Map<Flow, { readonly request: FlowRequest; readonly address: string }>();
  #valid: ReadonlyMap<string, ExportedService> = new Map();

  constructor(context: ControllerContext, side: FleetSide) {
    this.#context = context;
    this.#side = side;
  }

  /** The valid exports by `namespace/name`, as of the last `refresh`. */
  get valid(): ReadonlyMap<string, ExportedService> {
    return this.#valid;
  }

  /** Checks all ServiceExports, the oldest first, and returns the outcome of each. */
  *refresh(): Steps<Map<ServiceExport, ExportedService | Problem>> {
    const { client } = this.#context;
    const all = standsAside(client)
      ? []
      : yield* collect(client.informer(SERVICE_EXPORTS.name).scan());
    const rank = (one: ServiceExport) => `${one.metadata.creationTimestamp} ${keyOf(one)}`;
    const disabled = whyNot(client, 'Export');
    const outcomes = new Map<ServiceExport, ExportedService | Problem>();
    const valid = new Map<string, ExportedService>();
    let bytes = 0;
    for (const one of all.sort((a, b) => (rank(a) < rank(b) ? -1 : 1))) {
      yield;
      const decided = disabled
        ? new Problem('ExportsDisabled', disabled)
        : decideExport(one, this.#read(keyOf(one)));
      outcomes.set(one, decided);
      if (decided instanceof Problem) continue;
      bytes += bytesOf(decided);
      if (valid.size < EXPORTS_MAX && bytes <= EXPORTS_BYTES_MAX) valid.set(keyOf(one), decided);
      else outcomes.set(one, TOO_MANY);
    }
    this.#valid = valid;
    // End UDP flows to addresses that are no longer backends. A TCP connection breaks when its pod
    // goes away, but datagrams would go to the old address for as long as the client sends them.
    for (const [flow, { request, address }] of this.#udpFlows) {
      if (!this.#backendsOf(request).some((one) => one.address === address)) flow.abort();
      yield;
    }
    return outcomes;
  }

  /** Undefined unless the Service has a valid export. */
  localService(key: string): LocalService | undefined {
    return this.#valid.has(key) ? this.#read(key) : undefined;
  }

  /**
   * Connects to a ready pod behind an exported port. The request is checked against this cluster's
   * own exports, whatever the hub believes to be exported.
   */
  connect(request: FlowRequest): Promise<Flow> {
    const { namespace } = parseKey(request.service);
    const limits = {
      'to this cluster': this.#side.flowsMax,
      [`to the namespace ${namespace}`]: shareOf(this.#side.flowsMax, 'toNamespace'),
    };
    return this.#limits
      .within(limits, () => this.#dial(request))
      .catch((error: unknown) => {
        if (hasCode(error, 'overloaded'))
          this.#warn(
            request,
            'ConnectionRefused',
            `A connection was refused: ${messageOf(error)}.`,
          );
        throw error;
      });
  }

  async #dial(request: FlowRequest): Promise<Flow> {
    const { client, clock, signal } = this.#context;
    await client.informer('NetworkPolicy').whenSynced(signal);
    for (const backend of await runInSharedBudget(this.#context, this.#choose(request))) {
      try {
        if (request.protocol === 'TCP') return await TCP.dial(backend, clock);
        const flow = await UDP.dial(backend, clock);
        this.#udpFlows.set(flow, { request, address: backend.address });
        flow.closed.addEventListener('abort', () => this.#udpFlows.delete(flow));
        return flow;
      } catch (error) {
        const message = `A connection from another cluster to the pod ${backend.pod} failed: ${messageOf(error)}. Check that it listens on that port.`;
        this.#warn(request, 'ConnectionFailed', message);
      }
    }
    throw refused('no ready pod behind an exported port took the connection');
  }

  /**
   * Chooses the pods to try. The connection comes from the node, which can reach more than the
   * namespace's pods can. So each address in an EndpointSlice must really belong to a pod of that
   * namespace. NetworkPolicies are also checked here, because the kernel does not apply them to
   * connections from a node to its own pods.
   */
  *#choose(request: FlowRequest): Steps<Backend[]> {
    const { client, random } = this.#context;
    const { protocol, affinity = random.float() } = request;
    const { namespace = '' } = parseKey(request.service);
    const { nodeName, findDenyingPolicy } = this.#side;
    const node = client.informer('Node').get({ name: nodeName });
    const chosen: Backend[] = [];
    let denial: string | undefined;
    for (const backend of byAffinity(this.#backendsOf(request), affinity, (one) => one.address)) {
      const pod = client.informer('Pod').get({ namespace, name: backend.pod });
      if (pod === undefined || !addressesOf(pod).includes(backend.address)) continue;
      const policies = client.informer('NetworkPolicy').scan(namespace);
      const policy = yield* findDenyingPolicy({ ...backend, node, pod, protocol }, policies);
      if (policy === undefined) chosen.push(backend);
      else
        denial = `NetworkPolicy ${policy} does not admit other clusters to the port ${protocol}/${backend.port}. Add an ipBlock for the first address of each voter's spec.podCIDR.`;
      if (chosen.length === ATTEMPTS_MAX) break;
    }
    if (denial && chosen.length === 0) this.#warn(request, 'BlockedByPolicy', denial);
    return chosen;
  }

  #warn({ service }: FlowRequest, reason: string, message: string): void {
    const exported = this.#context.client.informer(SERVICE_EXPORTS.name).get(parseKey(service));
    if (exported) this.#context.events.event(exported, 'Warning', reason, message);
  }

  #backendsOf(request: FlowRequest): Backend[] {
    const local = this.localService(request.service);
    if (local === undefined || local.service.spec.internalTrafficPolicy === 'Local') return [];
    const { service, slices } = local;
    return slices.flatMap((slice) => {
      const port = targetPortOf(service, slice, request);
      if (port === undefined || slice.addressType !== service.spec.ipFamilies?.[0]) return [];
      return readyEndpoints(slice, request.host?.hostname).map(({ addresses, targetRef }) => ({
        address: addresses?.[0] ?? '',
        port,
        pod: targetRef?.name ?? '',
      }));
    });
  }

  #read(key: string): LocalService | undefined {
    const { client } = this.#context;
    const service = client.informer('Service').get(parseKey(key));
    const slices = client.informer('EndpointSlice');
    // The index is added on first use, so that a cluster without exports does not pay for it.
    slices.addIndex(BY_SERVICE, selectingService);
    return service && { service, slices: slices.byIndex(BY_SERVICE, key) };
  }
}
