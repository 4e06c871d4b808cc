/** Writes the objects of one import, and opens its ports at the gateway. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { serviceAccountIdentity } from '../../../../../../agents/common/identity.ts';
import type { EndpointSlice, Service } from '../../../../../../agents/common/kinds.ts';
import { holds, Problem } from '../../../../../../agents/common/routing/gateway/conditions.ts';
import { deleteIfPresent } from '../../../../../../agents/common/writes.ts';
import { ApiError, isConflict, isTransient } from '../../../../../client/errors.ts';
import { parseKey } from '../../../../../client/keys.ts';
import type { Client, KindMap, KindName, ReconcileResult } from '../../../../../client/types.ts';
import { messageOf } from '../../../../../lib/errors.ts';
import { sameJson } from '../../../../../resources/common/equality.ts';
import { IMPORT_LABEL } from '../../../../../resources/networking/multicluster.ts';
import type { KubeObject } from '../../../../../resources/types.ts';
import { SERVICE_IMPORTS, type ServiceImport } from '../../../kinds/multicluster.ts';
import { CLUSTERS_LISTED_MAX, HOSTS_MAX, type ImportedService } from '../../../kinds/services.ts';
import { hubOf } from '../../common/site-objects.ts';
import type { Target } from '../flows/protocol.ts';
import {
  derivedName,
  derivedService,
  derivedSlices,
  type Frontend,
  importOfDerived,
  serviceImportOf,
  withOwnExport,
} from './decide-import.ts';
import type { Exporter } from './exporter.ts';
import type { Gateway } from './gateway.ts';
import { type FleetSide, hubOwners, publishStatus } from './objects.ts';

type Parts = { readonly side: FleetSide; readonly exporter: Exporter; readonly gateway: Gateway };

const DERIVED_KINDS = ['EndpointSlice', 'Service'] as const;
const BY_IMPORT = 'fleet-import';

const OFFLINE = new Problem(
  'HubUnreachable',
  'This cluster has no ready endpoint, and the hub is out of reach. See "skein why hub/hub".',
);
const NO_ACCOUNT = new Problem(
  'NoServiceAccount',
  'The account that this site has granted to the hub does not exist. See "skein why hub/hub".',
);
const TOO_MANY_PODS = new Problem(
  'TooManyPods',
  `Only this cluster's pods have names, since the headless Service has over ${HOSTS_MAX} pods or ${CLUSTERS_LISTED_MAX} exporters. Export a Service with a cluster IP.`,
);

export class Importer {
  readonly #context: ControllerContext;
  readonly #parts: Parts;

  constructor(context: ControllerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    for (const kind of DERIVED_KINDS)
      context.client.informer(kind).addIndex(BY_IMPORT, importOfDerived, [IMPORT_LABEL]);
  }

  /** Makes the objects of `key` match what the hub has assigned and what this cluster exports. */
  async reconcile(key: string, assigned: ImportedService | undefined): Promise<ReconcileResult> {
    const { client, events } = this.#context;
    const { side, exporter, gateway } = this.#parts;
    const imported = withOwnExport(assigned, exporter.valid.get(key), side.cluster);
    const present = client.informer(SERVICE_IMPORTS.name).get(parseKey(key));
    const isForeign = present !== undefined && !present.metadata.labels?.[IMPORT_LABEL];
    const namespace = client.informer('Namespace').get({ name: parseKey(key).namespace ?? '' });
    const isDeleted = namespace?.metadata.deletionTimestamp ?? present?.metadata.deletionTimestamp;
    if (imported && namespace && !isDeleted && !isForeign) return this.#import(imported, assigned);
    gateway.closeOthers(key, []);
    await this.#deleteOthers(key, []);
    if (present && !isForeign) await deleteIfPresent(client, SERVICE_IMPORTS.name, present);
    if (imported && isForeign)
      events.event(
        present,
        'Warning',
        'NameTaken',
        'Delete this object, so that Skein can import the Service of its name.',
      );
    return { kind: 'done' };
  }

  async #import(
    imported: ImportedService,
    assigned: ImportedService | undefined,
  ): Promise<ReconcileResult> {
    const { side, exporter, gateway } = this.#parts;
    const { service, properties } = imported;
    const isHeadless = properties.type === 'Headless';
    const mayLeave = assigned !== undefined && properties.internalTrafficPolicy !== 'Local';
    const owner = await this.#putImport(imported);
    const [services, slices, targets]: [Service[], EndpointSlice[], Target[]] = [[], [], []];
    let failure: Problem | undefined;
    for (const host of isHeadless ? (imported.hosts ?? []) : [undefined]) {
      const isOwnHost = host?.cluster === side.cluster;
      const local = isOwnHost || !host ? exporter.localService(service) : undefined;
      const frontend = { owner, properties, host, local };
      const derived = derivedService(frontend);
      services.push(derived);
      failure = (await this.#putService(derived)) ?? failure;
      if (!this.#derived('Service', derived)) continue;
      // Open the gateway's ports even while there are local endpoints. The nodes' rules lag behind
      // a change of the slices, so connections may still arrive at the gateway.
      const ports = mayLeave && !isOwnHost ? properties.ports : [];
      const remote = ports.map(({ protocol, port }) => ({ service, protocol, port, host }));
      targets.push(...remote);
      failure = (await this.#open(remote)) ?? failure;
      slices.push(...(await this.#putSlices(service, frontend, remote.length > 0)));
    }
    await this.#deleteOthers(service, [...services, ...slices]);
    gateway.closeOthers(service, targets);

    let problem = failure;
    if (isHeadless && assigned && !assigned.hosts) problem ??= TOO_MANY_PODS;
    if (mayLeave && slices.length === 0 && !side.isConnected()) problem ??= OFFLINE;
    await publishStatus(this.#context, await this.#putImport(imported), {
      clusters: imported.clusters?.map((cluster) => ({ cluster })),
      conditions: [holds('Ready', problem, describeRoutes(slices))],
    });
    return failure ? { kind: 'retry', reason: failure.reason } : { kind: 'done' };
  }

  async #putImport(imported: ImportedService): Promise<ServiceImport> {
    const { client } = this.#context;
    const key = parseKey(imported.service);
    const derived = this.#derived('Service', { metadata: { ...key, name: derivedName(key.name) } });
    const wanted = serviceImportOf(imported, derived);
    const metadata = { ...wanted.metadata, ownerReferences: hubOwners(client) };
    return put(client, SERVICE_IMPORTS.name, {
      present: client.informer(SERVICE_IMPORTS.name).get(key),
      wanted: { ...wanted, metadata },
    });
  }

  /** Writes a derived Service. At a site, this uses the account that is granted to the hub. */
  async #putService(wanted: Service): Promise<Problem | undefined> {
    const { client } = this.#context;
    if (await isGrantEnded(this.#context)) return NO_ACCOUNT;
    const { ipFamilies } = wanted.spec;
    let present = this.#derived('Service', wanted);
    // The primary IP family of a Service cannot change, so the Service is recreated.
    if (present && ipFamilies && ipFamilies[0] !== present.spec.ipFamilies?.[0]) {
      await deleteIfPresent(client, 'Service', present);
      present = undefined;
    }
    const clusterIPs = present?.spec.clusterIPs?.slice(0, ipFamilies?.length);
    const spec = { ...present?.spec, ...wanted.spec, clusterIPs };
    // Keep the labels and annotations that others have added.
    const labels = { ...present?.metadata.labels, ...wanted.metadata.labels };
    const annotations = { ...present?.metadata.annotations, ...wanted.metadata.annotations };
    const metadata = { ...wanted.metadata, labels, annotations };
    try {
      await put(asGranted(client), 'Service', { present, wanted: { metadata, spec } });
      return undefined;
    } catch (error) {
      if (!(error instanceof ApiError) || isConflict(error) || isTransient(error)) throw error;
      return new Problem(
        'ServiceRefused',
        `The Service that holds the address was refused: ${error.message}`,
      );
    }
  }

  async #open(targets: readonly Target[]): Promise<Problem | undefined> {
    const { side, gateway } = this.#parts;
    try {
      for (const target of targets) await gateway.open(target);
      return undefined;
    } catch (error) {
      this.#context.signal.throwIfAborted();
      // Use only the error's code. The system's message contains the port, which differs at each
      // attempt and would change the status each time.
      const { syscall, code } = error as NodeJS.ErrnoException;
      const why = syscall ? `${code} at its address in the pod network` : messageOf(error);
      return new Problem(
        'GatewayUnavailable',
        `The gateway on ${side.nodeName} cannot listen: ${why}. See "skein why node/${side.nodeName}".`,
      );
    }
  }

  /**
   * Writes a frontend's EndpointSlices. While the hub is unreachable, no slice points to the
   * gateway, so that the kernel refuses connections at once.
   */
  async #putSlices(
    service: string,
    frontend: Frontend,
    mayLeave: boolean,
  ): Promise<EndpointSlice[]> {
    const { side, gateway } = this.#parts;
    const slices = derivedSlices(frontend, {
      nodeName: side.nodeName,
      addresses: mayLeave && side.isConnected() ? gateway.addresses : [],
      portOf: (port) => gateway.portOf({ ...port, service, host: frontend.host }),
    });
    for (const wanted of slices) {
      const present = this.#derived('EndpointSlice', wanted);
      await put(this.#context.client, 'EndpointSlice', { present, wanted });
    }
    return slices;
  }

  /** Returns the stored object of that name, but only if it was derived from an import. */
  #derived<K extends 'Service' | 'EndpointSlice'>(
    kind: K,
    { metadata }: KubeObject,
  ): KindMap[K] | undefined {
    const present = this.#context.client.informer(kind).get(metadata);
    return present && importOfDerived(present).length > 0 ? present : undefined;
  }

  async #deleteOthers(key: string, kept: readonly KubeObject[]): Promise<void> {
    const { client } = this.#context;
    const names = new Set(kept.map(({ metadata }) => metadata.name));
    for (const kind of DERIVED_KINDS) {
      for (const one of client.informer(kind).byIndex(BY_IMPORT, key)) {
        if (!names.has(one.metadata.name)) await deleteIfPresent(client, kind, one);
      }
    }
  }
}

/** Creates the object, or replaces those fields of it and of its metadata that `wanted` has. */
async function put<T extends KubeObject>(
  client: Client,
  kind: KindName,
  { present, wanted }: { readonly present: T | undefined; readonly wanted: T },
): Promise<T> {
  const metadata = { ...present?.metadata, ...wanted.metadata };
  if (Object.keys(metadata.annotations ?? {}).length === 0) delete metadata.annotations;
  const next = { ...present, ...wanted, metadata };
  if (present && sameJson(present, next)) return present;
  return (await client[present ? 'update' : 'create'](kind, next as KindMap[KindName])) as T;
}

function asGranted(client: Client): Client {
  const account = hubOf(client)?.spec.serviceAccount;
  if (account === undefined) return client;
  const { user, groups } = serviceAccountIdentity(account.namespace, account.name);
  return client.as(user, groups);
}

/**
 * True if the hub's ServiceAccount was deleted. Its role bindings would still apply, but whoever
 * deletes the account means to end the hub's access.
 */
async function isGrantEnded({ client, signal }: ControllerContext): Promise<boolean> {
  const account = hubOf(client)?.spec.serviceAccount;
  if (account === undefined) return false;
  await client.informer('ServiceAccount').whenSynced(signal);
  return client.informer('ServiceAccount').get(account) === undefined;
}

function describeRoutes(slices: readonly EndpointSlice[]): string {
  const routes = slices.map(({ endpoints }) =>
    endpoints?.[0]?.targetRef ? "to this cluster's pods" : 'through the hub',
  );
  return routes.length > 0
    ? `Connections go ${[...new Set(routes)].sort().join(' and ')}.`
    : 'No endpoint is ready.';
}
