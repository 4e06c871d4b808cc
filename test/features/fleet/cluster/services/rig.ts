/** A fleet in one process whose gateways and pods are real sockets. Needs a network namespace of its own. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Test } from 'tap';
import type { KindName } from '../../../../../src/client/types.ts';
import type { HubContext } from '../../../../../src/features/fleet/cluster/common/context.ts';
import { derivedName } from '../../../../../src/features/fleet/cluster/services/cluster/decide-import.ts';
import {
  connectThrough,
  type FlowRequest,
} from '../../../../../src/features/fleet/cluster/services/flows/protocol.ts';
import { runServicesHub } from '../../../../../src/features/fleet/cluster/services/services-hub.ts';
import { runServicesSite } from '../../../../../src/features/fleet/cluster/services/services-site.ts';
import type { HubSpec } from '../../../../../src/features/fleet/kinds/hub.ts';
import {
  SERVICE_EXPORTS,
  SERVICE_IMPORTS,
} from '../../../../../src/features/fleet/kinds/multicluster.ts';
import type { Host } from '../../../../../src/features/fleet/kinds/services.ts';
import { servicePorts } from '../../../../../src/features/fleet/wiring/service-ports.ts';
import { findCondition, isConditionTrue } from '../../../../../src/resources/common/conditions.ts';
import type { ServiceSpec } from '../../../../../src/resources/generated/kinds.ts';
import { node, pod } from '../../../../agents/cluster/support.ts';
import { TestFleet } from '../support.ts';

type Where = { readonly port?: string; readonly host?: Host };

export const WEB = { namespace: 'default', name: 'web' };
export const GATEWAY = '10.244.0.0';
export const CLIENT = '10.244.0.200';
export const PORTS = [
  { name: 'tcp', port: 80, targetPort: 8080 },
  { name: 'udp', port: 80, targetPort: 8080, protocol: 'UDP' },
];

let podCount = 0;

/** All methods take the name of a cluster, and are about the Service `default/web`. */
export class ServicesRig {
  readonly fleet: TestFleet;
  readonly #t: Test;
  readonly #firstHub: HubContext;

  private constructor(t: Test, fleet: TestFleet, firstHub: HubContext) {
    this.#firstHub = firstHub;
    this.#t = t;
    this.fleet = fleet;
  }

  /** Each site has the label `site: <name>`, and may export. */
  static async start(
    t: Test,
    sites: Record<string, Partial<HubSpec>>,
    controllers = ['endpoint-slices', 'garbage-collector'],
  ): Promise<ServicesRig> {
    const ports = servicePorts({ nodeName: 'one', networkPolicy: true });
    const hub = Promise.withResolvers<HubContext>();
    const fleet = await TestFleet.start({
      hubParts: () => [
        (context) => runServicesHub(context, ports),
        async (context) => hub.resolve(context),
      ],
      siteParts: () => [(context) => runServicesSite(context, ports)],
      controllers,
      cluster: { verbs: () => ({ serviceCidrs: ['10.96.0.0/16', 'fd00:96::/112'] }) },
    });
    t.teardown(() => fleet.stop());
    for (const [site, spec] of Object.entries(sites))
      await fleet.join(site, { labels: { site }, spec });
    for (const name of ['hub', ...Object.keys(sites)]) {
      const spec = { podCIDR: `${GATEWAY}/24`, podCIDRs: [`${GATEWAY}/24`, 'fd00:244::/64'] };
      await fleet.cluster(name).client.create('Node', { ...node('one'), spec });
    }
    const rig = new ServicesRig(t, fleet, await hub.promise);
    await rig.setPolicy('exporting', 'all');
    return rig;
  }

  async setPolicy(which: 'exporting' | 'importing', sites: string | null): Promise<void> {
    const metadata = { annotations: { [`skein.io/${which}-sites`]: sites } };
    await this.patch('hub', 'Namespace', { name: 'default', body: { metadata } });
  }

  /** Of a cluster-scoped object. */
  async patch(
    at: string,
    kind: KindName,
    { name, body }: { name: string; body: object },
  ): Promise<void> {
    await this.fleet.cluster(at).client.patch(kind, { name }, { type: 'merge', body });
  }

  /** Creates the ServiceExport, and the Service unless `spec` is null. */
  async export(at: string, spec: ServiceSpec | null = {}, key = WEB): Promise<void> {
    const { client } = this.fleet.cluster(at);
    await this.fleet.until('the kind is served', () =>
      isConditionTrue(
        client.definitionOutlines().get({ name: SERVICE_EXPORTS.name }) ?? {},
        'Established',
      ),
    );
    const service = { metadata: key, spec: { selector: { app: 'web' }, ports: PORTS, ...spec } };
    if (spec) await client.create('Service', structuredClone(service));
    const type = { apiVersion: 'multicluster.x-k8s.io/v1beta1', kind: 'ServiceExport' };
    await client.create(SERVICE_EXPORTS.name, { ...type, metadata: { ...key } } as never);
  }

  /** Starts a ready pod. By default it answers with its name, over UDP followed by the datagram. */
  async startPod(
    at: string,
    name: string,
    serve = (socket: Socket): unknown => socket.resume().end(name),
  ) {
    const { client } = this.fleet.cluster(at);
    const ip = `10.244.0.${100 + podCount++}`;
    const server = createServer({ allowHalfOpen: true }, (socket) => serve(this.#owned(socket)));
    const udp = createSocket('udp4', (datagram, { port, address }) =>
      udp.send([name, datagram], port, address),
    );
    await once(server.listen(8080, ip), 'listening');
    await once(udp.bind(8080, ip), 'listening');
    this.#t.teardown(() => void [server.close(), udp.close()]);
    await client.create('Pod', pod(name, { nodeName: 'one' }, { app: 'web' }));
    const setReady = async (isReady: boolean): Promise<void> => {
      const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False' }];
      const body = { status: { phase: 'Running', podIP: ip, podIPs: [{ ip }], conditions } };
      await client.patch(
        'Pod',
        { ...WEB, name },
        { type: 'merge', body },
        { subresource: 'status' },
      );
    };
    await setReady(true);
    return { ip, server, setReady };
  }

  imported(at: string, key = WEB) {
    return this.fleet.cluster(at).client.informer(SERVICE_IMPORTS.name).get(key);
  }

  /** Waits until the ServiceExport or the ServiceImport has a condition such as `Ready=Exported`. */
  async condition(at: string, kind: 'export' | 'import', wanted: string): Promise<string> {
    const [type = '', reason] = wanted.split('=');
    const { name } = kind === 'export' ? SERVICE_EXPORTS : SERVICE_IMPORTS;
    const informer = this.fleet.cluster(at).client.informer(name);
    const read = () => findCondition(informer.get(WEB) ?? {}, type);
    await this.until(`the ${kind} at ${at} has ${wanted}`, () => read()?.reason === reason);
    return read()?.message ?? '';
  }

  async until(what: string, condition: () => unknown): Promise<void> {
    await this.fleet.until(what, condition);
    this.#t.pass(what);
  }

  /** Where the Service proxy would send a client of the import. */
  backend(at: string, { port = 'tcp', host }: Where = {}, family = 'IPv4') {
    for (const { metadata, addressType, ports, endpoints } of this.fleet
      .cluster(at)
      .list('EndpointSlice')) {
      const isDerived =
        metadata.labels?.['kubernetes.io/service-name'] === derivedName('web', host);
      const number = ports?.find(({ name }) => name === port)?.port;
      if (isDerived && addressType === family && number)
        return { host: endpoints?.[0]?.addresses?.[0] ?? '', port: number };
    }
    return undefined;
  }

  /** Asks a site for a connection, without the checks of the hub's router. */
  requestAt(site: string, request: FlowRequest) {
    return connectThrough(this.#firstHub, site, 5000)(request);
  }

  /** Throws if the import has no backend. */
  connect(at: string, where: Where = {}, localAddress = CLIENT): Socket {
    const backend = this.backend(at, where, localAddress.includes(':') ? 'IPv6' : 'IPv4');
    if (backend === undefined) throw new Error('no backend');
    return this.#owned(connect({ ...backend, localAddress, allowHalfOpen: true }));
  }

  /** The answer to one connection, or `refused`. No virtual time passes. */
  async ask(at: string, where: Where = {}, localAddress = CLIENT): Promise<string> {
    try {
      const socket = this.connect(at, where, localAddress);
      return (await text(socket).finally(() => socket.destroy())) || 'refused';
    } catch {
      return 'refused';
    }
  }

  /** Waits until a client at the cluster gets this answer. */
  answers(at: string, wanted: string, where: Where = {}): Promise<void> {
    return this.until(`a client at ${at} gets "${wanted}"`, async () => {
      await this.fleet.pass(100);
      return (await this.ask(at, where)) === wanted;
    });
  }

  #owned(socket: Socket): Socket {
    this.#t.teardown(() => void socket.destroy());
    return socket.on('error', () => {});
  }
}
