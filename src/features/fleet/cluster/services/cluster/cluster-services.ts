/** Runs the exports and imports of one cluster, a site or the hub: their watches and queue. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { preinstall } from '../../../../../../agents/cluster/common/preinstall.ts';
import { API_SERVER, identityOf } from '../../../../../../agents/common/identity.ts';
import type { Node } from '../../../../../../agents/common/kinds.ts';
import { formatKey, keyOf, parseKey } from '../../../../../client/keys.ts';
import {
  OWN_KEY,
  type Reconciler,
  type ReconcilerWatch,
  runReconciler,
} from '../../../../../client/reconciler.ts';
import type { InformerEvent, ReconcileResult } from '../../../../../client/types.ts';
import { runInSharedBudget, TimeBudget } from '../../../../../lib/event-loop/time-budget.ts';
import { sameJson } from '../../../../../resources/common/equality.ts';
import { IMPORT_LABEL } from '../../../../../resources/networking/multicluster.ts';
import { HUBS } from '../../../kinds/hub.ts';
import { SERVICE_EXPORTS, SERVICE_IMPORTS } from '../../../kinds/multicluster.ts';
import { type ServicesAssignment, TOO_MANY_IMPORTS } from '../../../kinds/services.ts';
import { changeOf } from '../../common/change-of.ts';
import { hubOf } from '../../common/site-objects.ts';
import type { Flow } from '../flows/flow.ts';
import type { FlowRequest } from '../flows/protocol.ts';
import { exportConditions } from './decide-export.ts';
import { importOfDerived } from './decide-import.ts';
import { Exporter } from './exporter.ts';
import { Gateway, sourcesOf } from './gateway.ts';
import { Importer } from './importer.ts';
import { selectingService } from './local-service.ts';
import { type FleetSide, publishStatus, standsAside, whyNot } from './objects.ts';
import { readAssignment, writeAssignment } from './stored-assignment.ts';

/** The revision of the definitions in kinds/multicluster.ts. Raise it with each released change. */
const REVISION = 1;
/**
 * Special keys of the queue; all other keys name imports. All exports are reconciled under one key,
 * because they share limits on their number and size.
 */
const EXPORTS = 'exports';
const EVERYTHING = 'everything';

export class ClusterServices {
  readonly #context: ControllerContext;
  readonly #side: FleetSide;
  readonly #exporter: Exporter;
  readonly #gateway: Gateway;
  readonly #importer: Importer;
  #reconciler: Reconciler | undefined;
  #lastAssignment: ServicesAssignment | undefined;
  #knowsExports = false;

  constructor(context: ControllerContext, side: FleetSide) {
    this.#context = context;
    this.#side = side;
    this.#exporter = new Exporter(context, side);
    this.#gateway = new Gateway(context, side);
    this.#importer = new Importer(context, {
      side,
      exporter: this.#exporter,
      gateway: this.#gateway,
    });
  }

  /** Runs until the context's signal fires. */
  async run(): Promise<void> {
    const context = this.#context;
    this.#reconciler = runReconciler({
      ...context,
      name: 'fleet-services',
      watches: this.#watches(),
      reconcile: (key) => this.#reconcile(key),
    });
    const stop = context.client.definitionOutlines().subscribe(({ key: { name } }) => {
      if (name === SERVICE_EXPORTS.name || name === SERVICE_IMPORTS.name) this.reconcileAll();
    });
    this.reconcileAll();
    await Promise.all([this.#reconciler.stopped, installDefinitions(context)]).finally(stop);
  }

  /** Resolves when the assignment is durable. */
  async store(assignment: ServicesAssignment): Promise<void> {
    const { client, logger, signal } = this.#context;
    if (assignment === this.#lastAssignment) return;
    await client.informer('ConfigMap').whenIndexed(signal);
    await writeAssignment(client, assignment);
    if (assignment.isTruncated) logger.warn({}, TOO_MANY_IMPORTS.message);
    this.#lastAssignment = assignment;
    this.reconcileAll();
  }

  reconcileAll(): void {
    this.#reconciler?.add(EVERYTHING);
  }

  /** Takes a connection from another cluster. */
  connectToPod(request: FlowRequest): Promise<Flow> {
    return this.#exporter.connect(request);
  }

  get #assignment(): ServicesAssignment {
    this.#lastAssignment ??= readAssignment(this.#context.client);
    return this.#lastAssignment;
  }

  async #reconcile(key: string): Promise<ReconcileResult> {
    const { client, signal } = this.#context;
    for (const read of [
      client.informer('ConfigMap'),
      client.informer('Pod'),
      client.definitionOutlines(),
    ])
      await read.whenIndexed(signal);
    if (key === EXPORTS) await this.#reconcileExports();
    else if (key === EVERYTHING) {
      const assigned = this.#assignment.imports.map(({ service }) => service);
      const stored = client.informer(SERVICE_IMPORTS.name).keys().map(formatKey);
      for (const one of [EXPORTS, ...assigned, ...stored]) this.#reconciler?.add(one);
    } else if (this.#knowsExports) {
      const imports = whyNot(client, 'Import') ? [] : this.#assignment.imports;
      return this.#importer.reconcile(
        key,
        imports.find(({ service }) => service === key),
      );
    }
    return { kind: 'done' };
  }

  async #reconcileExports(): Promise<void> {
    const context = this.#context;
    const before = this.#exporter.valid;
    const outcomes = await runInSharedBudget(context, this.#exporter.refresh());
    const { valid } = this.#exporter;
    // Imports are not reconciled until the exports are known, or they would lose their local
    // endpoints. So queue them all after the first refresh.
    if (!this.#knowsExports) this.reconcileAll();
    this.#knowsExports = true;
    for (const key of [...before.keys(), ...valid.keys()]) {
      if (!sameJson(before.get(key), valid.get(key))) this.#reconciler?.add(key);
    }
    const { exports: verdicts, isTruncated } = this.#assignment;
    const noImports = whyNot(context.client, 'Import');
    this.#side.report({
      exports: [...valid.values()],
      ...(noImports && { noImports }),
      ...(isTruncated && { lacksImports: true }),
    });
    const timeBudget = new TimeBudget(context.clock);
    for (const [exported, decided] of outcomes) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const verdict = verdicts.find(({ service }) => service === keyOf(exported));
      await publishStatus(context, exported, {
        conditions: exportConditions(decided, verdict, this.#side.isConnected()),
      });
    }
  }

  #watches(): ReconcilerWatch[] {
    const exports = this.#context.client.informer(SERVICE_EXPORTS.name);
    const ifExported = (key: string) => (exports.get(parseKey(key)) ? [EXPORTS, key] : []);
    const everything = { since: 'now', keys: () => [EVERYTHING] } as const;
    const isNewSpec = changeOf(({ metadata }) => metadata.generation);
    return [
      { kind: SERVICE_EXPORTS.name, since: 'now', keys: () => [EXPORTS] },
      { kind: SERVICE_IMPORTS.name, since: 'now', keys: OWN_KEY },
      { kind: 'Service', since: 'now', keys: (one) => ifExported(keyOf(one)) },
      {
        kind: 'EndpointSlice',
        since: 'now',
        keys: (one) => selectingService(one).flatMap(ifExported),
      },
      { kind: 'Service', prefilter: [IMPORT_LABEL], keys: importOfDerived },
      { kind: 'EndpointSlice', prefilter: [IMPORT_LABEL], keys: importOfDerived },
      { kind: 'Namespace', ...everything },
      { kind: 'Node', ...everything, filter: (event) => this.#observeNode(event) },
      { kind: HUBS.name, ...everything, filter: isNewSpec },
    ];
  }

  /** True if the gateway's own addresses may have changed. */
  #observeNode(event: InformerEvent<Node>): boolean {
    if (!changeOf(sourcesOf)(event)) return false;
    this.#gateway.forgetSources();
    return event.key.name === this.#side.nodeName;
  }
}

/**
 * Installs the definitions of ServiceExport and ServiceImport. Like all preinstalled definitions
 * they are written as the API server, because the fleet's accounts may not write definitions.
 */
function installDefinitions(context: ControllerContext): Promise<void> {
  const name = 'multicluster-definitions';
  const { user, groups } = identityOf(API_SERVER);
  const client = context.client.as(user, groups).named(`skein-${name}`);
  return preinstall(
    { ...context, client },
    {
      name,
      revision: REVISION,
      kinds: {
        [SERVICE_EXPORTS.name]: async () => SERVICE_EXPORTS,
        [SERVICE_IMPORTS.name]: async () => SERVICE_IMPORTS,
      },
      mayInstall: () => hubOf(client)?.spec.services !== 'None' && !standsAside(client),
    },
  );
}
