/**
 * Feeds the policy model from informers and CNI attachments. For a pod of this node the IPs come
 * from its sandbox, not from its status: the status is written only after the containers have
 * started, and still lists the IPs after they have been released.
 */

import { isDeepStrictEqual } from 'node:util';
import type { EventRecorder } from '../../../src/client/events.ts';
import { formatKey, parseKey } from '../../../src/client/keys.ts';
import type { Client, ObjectKey } from '../../../src/client/types.ts';
import { familyOf } from '../../../src/lib/ip.ts';
import { MIRROR_ANNOTATION } from '../../../src/resources/core/pod/validation/pod-annotations.ts';
import { currentPodCidrs, followPodRanges } from '../../common/pod-ranges.ts';
import { NamespaceSizes } from '../common/namespace-sizes.ts';
import type { Fragment } from '../common/nftables/table.ts';
import { baseFragment } from './base.ts';
import { type Endpoint, nodeAliases, podEndpoint, resolverAliases, validIps } from './endpoint.ts';
import { proxyFragment } from './ingress-proxy.ts';
import {
  denyAll,
  POLICY_LIMITS,
  type PolicyLimits,
  tooManyMembers,
  tooManyPolicies,
} from './limits.ts';
import { type LocalIsolation, PolicyModel } from './model.ts';
import type { Changes } from './peer-sets.ts';
import { parsePolicy } from './policy.ts';

/** The network of one pod of this node. */
export type Sandbox = {
  readonly namespace: string;
  readonly name: string;
  readonly podUid: string;
  /** Empty while the sandbox is being attached or detached. */
  readonly ips: readonly string[];
  /** The host's end of its veth pair, if the CNI plugin names one. */
  readonly link: string | undefined;
};

export type DesiredPoliciesDeps = {
  readonly client: Client;
  readonly events: Pick<EventRecorder, 'event'>;
};

export type PolicyOptions = {
  readonly nodeName: string;
  /** One for each family of the cluster. */
  readonly clusterCidrs: readonly string[];
  /** The UDP port of the VXLAN tunnel between nodes. */
  readonly tunnelPort: number;
  readonly serviceCidrs: readonly string[];
  /** Default POLICY_LIMITS. */
  readonly limits?: PolicyLimits;
};

/** A sandbox, with the labels and ports that its Pod had last. */
type HeldSandbox = { readonly sandbox: Sandbox; pod?: Pick<Endpoint, 'labels' | 'ports'> };

const KINDS = ['Namespace', 'Node', 'Pod', 'NetworkPolicy'] as const;
type Kind = (typeof KINDS)[number];

/** The desired rules of this node. Calls must not overlap with a running `take`. */
export class DesiredPolicies {
  readonly #client: Client;
  readonly #events: DesiredPoliciesDeps['events'];
  readonly #limits: PolicyLimits;
  readonly #specBytes = new NamespaceSizes();
  readonly #nodeName: string;
  readonly #readBase: () => Fragment;
  readonly #model: PolicyModel;
  readonly #dirty = new Map<Kind, Set<string>>();
  /** The objects that existed at the subscription, until the first `take` has marked them. */
  readonly #unread = new Map<Kind, Iterable<ObjectKey>>();
  /** The fragments of nodes' proxies, since the last `take`. */
  readonly #proxies: Changes = new Map();
  /** By container id. */
  readonly #sandboxes = new Map<string, HeldSandbox>();
  /** Undefined after a change of the pod ranges. */
  #base: Fragment | undefined;

  constructor({ client, events }: DesiredPoliciesDeps, options: PolicyOptions) {
    const { nodeName, clusterCidrs, serviceCidrs, limits = POLICY_LIMITS } = options;
    this.#readBase = () => baseFragment(currentPodCidrs(client, clusterCidrs), options.tunnelPort);
    this.#client = client;
    this.#events = events;
    this.#limits = limits;
    this.#nodeName = nodeName;
    this.#model = new PolicyModel({
      families: clusterCidrs.map(familyOf),
      membersMax: limits.membersMax,
      onExceeded: (key) => this.#warn(key, tooManyMembers(limits)),
    });
    this.#model.setAliases('the resolver', resolverAliases(serviceCidrs));
  }

  /** Follows the replica until the returned function is called. */
  subscribe(onChange: () => void): () => void {
    const ends = KINDS.map((kind) => {
      const informer = this.#client.informer(kind);
      // Read the existing keys directly. The initial events would arrive over several turns of the
      // event loop, and a table with only some of the policies would let forbidden traffic through.
      this.#unread.set(kind, informer.keys());
      const dirty = new Set<string>();
      this.#dirty.set(kind, dirty);
      const listener = ({ key }: { readonly key: ObjectKey }): void => {
        dirty.add(formatKey(key));
        onChange();
      };
      return informer.subscribe(listener, undefined, { changesOnly: true });
    });
    const rangesChanged = (): void => {
      this.#base = undefined;
      onChange();
    };
    ends.push(followPodRanges(this.#client, rangesChanged));
    return () => {
      for (const end of ends) end();
    };
  }

  /**
   * Replaces all sandboxes, by container id. A sandbox that is being detached keeps its rules until
   * it is gone, or another sandbox has its IP.
   */
  setSandboxes(sandboxes: ReadonlyMap<string, Sandbox>): void {
    const taken = new Set([...sandboxes.values()].flatMap(({ ips }) => ips));
    for (const [id, { sandbox }] of this.#sandboxes) {
      const ips = sandboxes.get(id)?.ips;
      if (ips && (ips.length > 0 || !sandbox.ips.some((ip) => taken.has(ip)))) continue;
      this.#sandboxes.delete(id);
      this.#model.setEndpoint(id, undefined);
    }
    for (const [id, sandbox] of sandboxes) {
      const held = this.#sandboxes.get(id);
      if (sandbox.ips.length === 0 || isDeepStrictEqual(held?.sandbox, sandbox)) continue;
      this.#sandboxes.set(id, { ...held, sandbox });
      this.#dirty.get('Pod')?.add(formatKey(sandbox));
    }
  }

  /**
   * Returns the fragments that changed since the last call. It reads until no key is dirty, so that
   * the fragments reflect a single revision: the deletion of a policy is never applied without a
   * replacement that was created before it.
   */
  *take(): Generator<void, Changes> {
    for (const [kind, keys] of this.#unread) {
      for (const key of keys) {
        this.#dirty.get(kind)?.add(formatKey(key));
        yield;
      }
      this.#unread.delete(kind);
    }
    while ([...this.#dirty.values()].some(({ size }) => size > 0)) {
      for (const [kind, keys] of this.#dirty) {
        for (const key of keys) {
          this.#read(kind, key);
          keys.delete(key);
          yield;
        }
      }
    }
    const changes = yield* this.#model.take();
    for (const [owner, fragment] of this.#proxies) changes.set(owner, fragment);
    this.#proxies.clear();
    this.#base ??= this.#readBase();
    return changes.set('base', this.#base);
  }

  /** All pods of this node, as of the last `take`. */
  isolations(): LocalIsolation[] {
    return this.#model.isolations();
  }

  #read(kind: Kind, key: string): void {
    if (kind === 'Pod') this.#readPod(key);
    else if (kind === 'NetworkPolicy') this.#readPolicy(key);
    else if (kind === 'Namespace') {
      const namespace = this.#client.informer(kind).get({ name: key });
      this.#model.setNamespace(key, namespace && (namespace.metadata.labels ?? {}));
    } else {
      const node = this.#client.informer(kind).get({ name: key });
      this.#model.setAliases(key, node && nodeAliases(node));
      this.#proxies.set(`proxy ${key}`, node && proxyFragment(node, key === this.#nodeName));
    }
  }

  #readPolicy(key: string): void {
    const { namespace = '', name } = parseKey(key);
    const policy = this.#client.informer('NetworkPolicy').get({ namespace, name });
    const wasOver = this.#hasTooMany(namespace);
    this.#specBytes.set(namespace, key, policy ? JSON.stringify(policy.spec ?? {}).length : 0);
    const isOver = this.#hasTooMany(namespace);
    this.#model.setPolicy(key, policy && !isOver ? parsePolicy(policy) : undefined);
    if (isOver === wasOver) return;
    const standIn = denyAll(namespace);
    this.#model.setPolicy(standIn.key, isOver ? standIn : undefined);
    for (const other of this.#specBytes.of(namespace).byKey.keys()) {
      this.#dirty.get('NetworkPolicy')?.add(other);
    }
    if (isOver) this.#warn(key, tooManyPolicies(this.#limits));
  }

  #hasTooMany(namespace: string): boolean {
    const { total, byKey } = this.#specBytes.of(namespace);
    return total > this.#limits.specBytesMax || byKey.size > this.#limits.policiesMax;
  }

  #warn(policyKey: string, message: string): void {
    const metadata = this.#client.informer('NetworkPolicy').get(parseKey(policyKey))?.metadata;
    if (metadata === undefined) return;
    const subject = { apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata };
    this.#events.event(subject, 'Warning', 'NetworkPoliciesTooLarge', message);
  }

  #readPod(key: string): void {
    const { namespace = '', name } = parseKey(key);
    const pod = this.#client.informer('Pod').get({ namespace, name });
    const endpoint = pod && podEndpoint(pod);
    const isRemote = pod?.spec.nodeName !== this.#nodeName;
    this.#model.setEndpoint(key, isRemote && endpoint?.ips.length ? endpoint : undefined);
    const uids = [pod?.metadata.uid, pod?.metadata.annotations?.[MIRROR_ANNOTATION]];
    for (const [id, held] of this.#sandboxes) {
      const { sandbox } = held;
      if (sandbox.name !== name || sandbox.namespace !== namespace) continue;
      if (endpoint && uids.includes(sandbox.podUid)) held.pod = endpoint;
      const { labels, ports = [] } = held.pod ?? {};
      const local = { link: sandbox.link };
      this.#model.setEndpoint(id, { namespace, labels, ports, ips: validIps(sandbox.ips), local });
    }
  }
}
