/** The watches of the ingress controller, and the order of its steps. */

import { ApiError, isConflict } from '../../../src/client/errors.ts';
import { formatKey, keyOf } from '../../../src/client/keys.ts';
import {
  type Reconciler,
  type ReconcilerWatch,
  runReconciler,
} from '../../../src/client/reconciler.ts';
import type { InformerEvent, KindName } from '../../../src/client/types.ts';
import type { Node } from '../../common/kinds.ts';
import { addBalancerIndexes, serviceKeysOf } from '../../common/load-balancers.ts';
import { GATEWAY_KINDS } from '../../common/routing/gateway/kinds.ts';
import { PORTS_RECORD } from '../../common/routing/proxy-ports.ts';
import type { WholeTranslation } from '../../common/routing/translate.ts';
import type { Translation } from '../../common/routing/translation.ts';
import { Translator } from '../../common/routing/translator.ts';
import { sameStatus } from '../../common/writes.ts';
import type { ControllerContext } from '../common/controller.ts';
import { type ProxyNode, proxyNodeOf, proxyNodesOf } from '../common/proxies.ts';
import { allocatePorts } from './allocate-ports.ts';
import { INGRESS_SERVICE_LABEL, isIngressService } from './decide-service.ts';
import { refusal } from './diagnose.ts';
import { LedgerWriter } from './ledger-writer.ts';
import { type Plan, planIngressServices, udpBackendsOf } from './plan.ts';
import { reconcileIngressService } from './reconcile-service.ts';
import { StatusWriter } from './status-writer.ts';
import { WarningReporter } from './warning-reporter.ts';

/** Queue keys for the two global steps. All other keys name an ingress Service. */
const TRANSLATE = 'translate';
const PLAN = 'plan';
/**
 * The delay of a translation while many statuses wait to be written. Each written status makes the
 * translation outdated, so it would otherwise run after every write.
 */
const TRANSLATE_WHILE_BUSY_MS = 1000;
/**
 * The kinds whose informers must sync before the first translation. Without them, ingress Services
 * would look unused.
 */
const DECISIVE_KINDS: readonly KindName[] = [
  'Ingress',
  'IngressClass',
  ...Object.values(GATEWAY_KINDS),
];

/** Reconciles until the context's signal fires. */
export async function reconcileRouting(context: ControllerContext): Promise<void> {
  const { client, signal } = context;
  for (const kind of DECISIVE_KINDS) await client.informer(kind).whenIndexed(signal);
  addBalancerIndexes(client);
  await new Routing(context).run();
}

class Routing {
  readonly #context: ControllerContext;
  readonly #translator: Translator;
  readonly #ledger: LedgerWriter;
  readonly #statuses: StatusWriter;
  readonly #warnings: WarningReporter;
  readonly #reconciler: Reconciler;
  #translation: WholeTranslation | undefined;
  #nodes: readonly ProxyNode[] = [];
  #plans: ReadonlyMap<string, Plan> | undefined;
  /** The keys of ingress Services that were found before the first plan. */
  readonly #found = new Set<string>();
  /** The keys of ingress Services, by the key of a Service to which their UDP ports lead. */
  #udpUsers = new Map<string, string[]>();

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#ledger = new LedgerWriter(context, (ms) => this.#reconciler.addAfter(PLAN, ms));
    this.#statuses = new StatusWriter(context);
    this.#warnings = new WarningReporter(context);
    this.#translator = new Translator(context.client, context.clock, () =>
      this.#reconciler.addAfter(TRANSLATE, this.#statuses.isBusy ? TRANSLATE_WHILE_BUSY_MS : 0),
    );
    this.#reconciler = runReconciler({
      ...context,
      name: 'ingress',
      watches: this.#watches(),
      reconcile: (key) => this.#reconcile(key).then(() => ({ kind: 'done' })),
    });
  }

  async run(): Promise<void> {
    this.#reconciler.add(TRANSLATE);
    try {
      await Promise.all([this.#reconciler.stopped, this.#statuses.stopped, this.#warnings.stopped]);
    } finally {
      this.#translator.close();
    }
  }

  #watches(): ReconcilerWatch[] {
    const ingressServicesOf = (key: string) => [
      ...(this.#plans?.has(key) ? [key] : []),
      ...(this.#udpUsers.get(key) ?? []),
    ];
    const plan = { since: 'now', keys: () => [PLAN] } as const;
    return [
      {
        kind: 'Service',
        prefilter: [INGRESS_SERVICE_LABEL],
        keys: (service) => (isIngressService(service) ? [keyOf(service)] : []),
      },
      { kind: 'Service', since: 'now', keys: (service) => ingressServicesOf(keyOf(service)) },
      {
        kind: 'EndpointSlice',
        since: 'now',
        keys: (slice) => serviceKeysOf(slice).flatMap(ingressServicesOf),
      },
      { kind: 'Node', ...plan, filter: changesProxy },
      {
        kind: 'ConfigMap',
        ...plan,
        filter: ({ key }) => formatKey(key) === formatKey(PORTS_RECORD),
      },
    ];
  }

  async #reconcile(key: string): Promise<void> {
    if (key === TRANSLATE) return await this.#translate();
    if (key === PLAN) return await this.#plan();
    if (this.#plans === undefined) {
      this.#found.add(key);
      return;
    }
    const deps = { client: this.#context.client, warnings: this.#warnings, nodes: this.#nodes };
    await reconcileIngressService(deps, key, this.#plans.get(key));
  }

  async #translate(): Promise<void> {
    const translation = await this.#translator.translate();
    this.#translation = translation;
    this.#reconciler.add(PLAN);
    this.#warnings.set(TRANSLATE, translation.warnings);
    await this.#statuses.set(translation.statuses);
  }

  /**
   * Writes in order: first the ledger of owners, then the record of proxy ports, and only then the
   * Services that show those ports.
   */
  async #plan(): Promise<void> {
    const translation = this.#translation;
    if (translation === undefined) return;
    this.#nodes = proxyNodesOf(this.#context.client.informer('Node').list());
    try {
      await this.#ledger.write(translation.ledger);
      await this.#recordPorts(translation);
    } catch (error) {
      // Plan despite the failure, so that the endpoints of already recorded ports keep following
      // changes of the nodes.
      const plans = this.#adoptPlans(translation);
      if (error instanceof ApiError && !isConflict(error)) {
        const waiting = plans.filter(({ unallocated }) => unallocated.length > 0);
        this.#warnings.set(
          PLAN,
          waiting.flatMap((plan) => refusal(plan, error.message)),
        );
      }
      throw error;
    }
    this.#warnings.set(PLAN, []);
    this.#adoptPlans(translation);
  }

  async #recordPorts({ sockets }: Translation): Promise<void> {
    const { client } = this.#context;
    const record = client.informer('ConfigMap').get(PORTS_RECORD);
    const before = record?.data ?? {};
    const data = allocatePorts(sockets, before, new Set(this.#nodes.flatMap(({ ports }) => ports)));
    if (sameStatus(data, before)) return;
    if (record === undefined) await client.create('ConfigMap', { metadata: PORTS_RECORD, data });
    else await client.update('ConfigMap', { ...record, data });
  }

  #adoptPlans(translation: Translation): Plan[] {
    const record = this.#context.client.informer('ConfigMap').get(PORTS_RECORD);
    const plans = planIngressServices(translation, record);
    const keys = [...plans.keys(), ...(this.#plans?.keys() ?? this.#found)];
    this.#plans = plans;
    this.#found.clear();
    this.#udpUsers = new Map();
    for (const [key, plan] of plans) {
      for (const backend of udpBackendsOf(plan))
        this.#udpUsers.set(backend, [...(this.#udpUsers.get(backend) ?? []), key]);
    }
    for (const key of keys) this.#reconciler.add(key);
    return [...plans.values()];
  }
}

function changesProxy(event: InformerEvent<Node>): boolean {
  const before = event.type === 'modified' ? proxyNodeOf(event.previous) : undefined;
  return !sameStatus(proxyNodeOf(event.object), before);
}
