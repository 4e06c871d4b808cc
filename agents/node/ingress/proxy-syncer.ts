/** Syncs this node's proxy with the cluster's routes and endpoints. */

import { formatKey, parseKey } from '../../../src/client/keys.ts';
import { kindNamed } from '../../../src/client/kind-named.ts';
import type { KindName, ReconcileResult } from '../../../src/client/types.ts';
import { abortableWait } from '../../../src/lib/async.ts';
import { hasCode, messageOf } from '../../../src/lib/errors.ts';
import { InvariantError } from '../../../src/lib/invariant.ts';
import { cidrAddress, parseCidr } from '../../../src/lib/ip.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { GATEWAY_KINDS } from '../../common/routing/gateway/kinds.ts';
import type { ProxyReport } from '../../common/routing/ingress-services.ts';
import { PORTS_RECORD, proxyPortOf } from '../../common/routing/proxy-ports.ts';
import type { Translation } from '../../common/routing/translation.ts';
import { Translator } from '../../common/routing/translator.ts';
import type { Members } from '../common/members.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { waitForReplica } from '../common/replica.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';
import { BackendEndpoints } from './backend-endpoints.ts';
import { ExternalEndpoints, type HostNetwork } from './external-endpoints.ts';
import {
  type IngressProxy,
  type Listener,
  REFUSAL_REPEAT_MS,
  type SyncResult,
} from './proxy-state.ts';
import { IDLE } from './report.ts';

export type ProxyPorts = {
  readonly proxy: IngressProxy;
  readonly host: HostNetwork;
};

type ProxySyncerDeps = NodeAgentContext &
  ProxyPorts & {
    readonly members: Pick<Members, 'followOutOfReach'>;
    /** Called whenever the proxy's ports may have changed. */
    readonly report: (report: ProxyReport) => void;
  };

type ProxySyncerOptions = {
  /**
   * Whether this node enforces NetworkPolicies. If it does not, it passes on the DSCP marks in its
   * clients' packets, and must not report the proxy's uid. See ../policy/ingress-proxy.ts.
   */
  readonly enforcesPolicies: boolean;
};

const KINDS: readonly KindName[] = ['Ingress', 'Service', 'EndpointSlice', 'Node'];
/**
 * The interval of the periodic sync, which retries a port that was in use, and restarts a
 * supervisor that was killed.
 */
const RESYNC_MS = 10_000;
const BACKOFF = { initialMs: 100, maxMs: RESYNC_MS };
const ZONE_LABEL = 'topology.kubernetes.io/zone';

export class ProxySyncer {
  readonly #deps: ProxySyncerDeps;
  readonly #options: ProxySyncerOptions;
  readonly #nodeName: string;
  readonly #endpoints: BackendEndpoints;
  readonly #external: ExternalEndpoints;
  #queue: SyncQueue | undefined;
  #outOfReach: ReadonlySet<string> = new Set();
  /** Undefined while it is outdated. */
  #listeners: Promise<readonly Listener[] | undefined> | undefined;
  /** When each lasting refusal was last reported. */
  #toldAtMs: ReadonlyMap<string, number> = new Map();
  #problem: string | undefined;

  constructor(deps: ProxySyncerDeps, options: ProxySyncerOptions) {
    const { nodeName } = deps;
    this.#deps = deps;
    this.#options = options;
    this.#nodeName = nodeName;
    this.#endpoints = new BackendEndpoints(deps.client, () => ({
      nodeName,
      zone: this.#node()?.metadata.labels?.[ZONE_LABEL],
      outOfReach: this.#outOfReach,
    }));
    this.#external = new ExternalEndpoints(deps, () => this.#queue?.request());
  }

  /** Why the last sync failed; undefined if it succeeded. */
  get problem(): string | undefined {
    return this.#problem;
  }

  metrics(): Promise<string> {
    return this.#deps.proxy.metrics();
  }

  /** Starts syncing, until the agent's signal fires. The proxy keeps running after that. */
  async start(): Promise<void> {
    const { client, clock, members, nodeName, signal } = this.#deps;
    // Wait for the informers: a running proxy may have newer routes than the node's local copy of
    // the objects.
    await waitForReplica(this.#deps, { kinds: KINDS, nodeName, signal });
    const sync = () => this.#queue?.request();
    const retranslate = () => {
      this.#listeners = undefined;
      sync();
    };
    const translator = new Translator(client, clock, retranslate);
    const ends = [
      () => translator.close(),
      () => this.#external.clear(),
      this.#endpoints.watch(sync),
      this.#watch('ConfigMap', formatKey(PORTS_RECORD), retranslate),
      this.#watch('Node', this.#nodeName, () => {
        this.#endpoints.clear();
        retranslate();
      }),
      members.followOutOfReach((outOfReach) => {
        this.#outOfReach = outOfReach;
        this.#endpoints.clear();
        sync();
      }),
    ];
    for (const end of ends) this.#deps.defer(end);
    const run = () => this.#reconcile(translator);
    this.#queue = syncQueue(this.#deps, { name: 'ingress-agent', backoff: BACKOFF, run });
  }

  async #reconcile(translator: Translator): Promise<ReconcileResult> {
    const node = this.#node();
    // The proxy listens on the addresses of the tunnel device, which only the cluster can reach.
    const addresses = (node?.spec?.podCIDRs ?? []).filter(parseCidr).map(cidrAddress);
    if (node === undefined || addresses.length === 0) return { kind: 'done' };
    try {
      this.#listeners ??= translator.translate().then((all) => this.#listenersOf(all, node));
      // The wait must be abortable: a translation may wait for informers, which may wait for a
      // quorum.
      const listeners = await abortableWait(this.#listeners, this.#deps.signal);
      if (listeners === undefined) return { kind: 'done' };
      const isServing = await this.#sync(listeners, addresses);
      this.#problem = undefined;
      return isServing ? { kind: 'again', afterMs: RESYNC_MS } : { kind: 'done' };
    } catch (error) {
      if (error instanceof InvariantError || this.#deps.signal.aborted) throw error;
      this.#listeners = undefined;
      if (this.#problem !== messageOf(error))
        this.#warn(`Node/${this.#nodeName}`, 'IngressProxyFailed', messageOf(error));
      this.#problem = messageOf(error);
      // Clients must not be sent to a proxy that does not come back.
      if (!this.#deps.proxy.isRunning) {
        const failure = hasCode(error, 'prerequisite-missing') ? 'not-installed' : 'start-failed';
        this.#deps.report({ ...IDLE, failure });
      }
      return { kind: 'retry', reason: this.#problem };
    }
  }

  async #sync(listeners: readonly Listener[], addresses: readonly string[]): Promise<boolean> {
    const { proxy, report } = this.#deps;
    if (listeners.length === 0) {
      await proxy.remove();
      this.#endpoints.clear();
      this.#external.clear();
      report(IDLE);
      return false;
    }
    const { ports, refused } = await proxy.sync({
      addresses,
      listeners,
      endpointsOf: (backend) =>
        backend.external ? this.#external.of(backend.external) : this.#endpoints.of(backend),
    });
    this.#warnOfRefusals([...refused, ...this.#external.endRound()]);
    const uid = this.#options.enforcesPolicies ? proxy.uid : undefined;
    report({
      addresses,
      ports: ports.toSorted((a, b) => a - b),
      ...(uid !== undefined && { uid }),
    });
    return true;
  }

  /**
   * This node's listeners. Undefined while the ConfigMap that assigns the proxy's ports is missing,
   * which must not stop a running proxy.
   */
  #listenersOf(
    { ingressServices, sockets }: Translation,
    { metadata }: Node,
  ): Listener[] | undefined {
    const record = this.#deps.client.informer('ConfigMap').get(PORTS_RECORD);
    if (record === undefined && sockets.some(({ protocol }) => protocol !== 'UDP'))
      return undefined;
    const here = ingressServices.filter(({ nodeSelector = {} }) =>
      Object.entries(nodeSelector).every(([key, value]) => metadata.labels?.[key] === value),
    );
    const byKey = new Map(
      here.map((ingressService) => [formatKey(ingressService), ingressService]),
    );
    return sockets.flatMap((socket) => {
      const ingressService = byKey.get(socket.ingressService);
      if (ingressService === undefined || socket.protocol === 'UDP') return [];
      const port = proxyPortOf(record, socket);
      const {
        proxyProtocolFrom = [],
        forwardedHeadersFrom = [],
        keepsUnderscores = false,
      } = ingressService;
      return port === undefined
        ? []
        : [{ socket, port, proxyProtocolFrom, forwardedHeadersFrom, keepsUnderscores }];
    });
  }

  /**
   * Reports each refusal as an event, and repeats the event while the refusal lasts. From the
   * repetition `skein why` can distinguish a lasting refusal from one that has ended.
   */
  #warnOfRefusals(refused: SyncResult['refused']): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const toldAtMs = new Map<string, number>();
    for (const { source, message } of refused) {
      const id = `${source} ${this.#objectOf(source)?.metadata.resourceVersion} ${message}`;
      const lastMs = this.#toldAtMs.get(id) ?? -Infinity;
      const isDue = nowMs - lastMs >= REFUSAL_REPEAT_MS;
      if (isDue) this.#warn(source, 'NotServed', message);
      toldAtMs.set(id, isDue ? nowMs : lastMs);
    }
    this.#toldAtMs = toldAtMs;
  }

  #warn(source: string, reason: string, message: string): void {
    const { events, log } = this.#deps;
    log.warn({ source, reason }, message);
    const object = this.#objectOf(source);
    if (object) events.event(object, 'Warning', reason, `On node ${this.#nodeName}: ${message}`);
  }

  /** `source` is `<kind>/<key>`. */
  #objectOf(source: string) {
    const [kind = '', ...key] = source.split('/');
    const name = (GATEWAY_KINDS as Record<string, KindName>)[kind] ?? kindNamed(kind);
    return this.#deps.client.informer(name).get(parseKey(key.join('/')));
  }

  #watch(kind: KindName, watched: string, onChange: () => void): () => void {
    return this.#deps.client
      .informer(kind)
      .subscribe(({ key }) => formatKey(key) === watched && onChange(), undefined, {
        changesOnly: true,
      });
  }

  #node(): Node | undefined {
    return this.#deps.client.informer('Node').get({ name: this.#nodeName });
  }
}
