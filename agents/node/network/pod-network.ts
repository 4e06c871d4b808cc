/**
 * Attaches pods to the network: one CNI ADD per sandbox, stored on disk so that a restarted process
 * returns the same IPs and can release them. containerd runs the ADD itself, and its result is stored
 * in the same way.
 */

import { hasCode, messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { invariant } from '../../../src/lib/invariant.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type {
  CniNetwork,
  CniResult,
  ExpectedAttachment,
  HostPort,
  PodNetworkAttachment,
  PodNetworkTarget,
} from '../common/pod-attachment.ts';
import { type Attachment, AttachmentFiles } from './attachments.ts';
import type { CniConfig } from './cni.ts';
import type { CniContainer, CniRunner } from './cni-runner.ts';
import { LastAddresses } from './last-addresses.ts';
import { reservationsOf } from './reservations.ts';

/** A sandbox with host ports, and its pod. */
export type PublishingPod = {
  readonly containerId: string;
  readonly namespace: string;
  readonly name: string;
};

/** The outcome of ADD, and the arguments for DEL. */
type Added = Required<Pick<Attachment, 'ips' | 'args' | 'result'>>;

/** The bandwidth plugin, and the kubelet's maximum burst. */
const SHAPER = 'bandwidth';
const BURST_BITS = 2 ** 31 - 1;
/** The CNI_ARGS key that requests an IP from host-local; other plugins ignore it. */
const ADDRESS_ARGUMENT = 'IP';
/** For the DEL after a failed ADD. */
const RELEASE_DEADLINE_MS = 20_000;

export type PodNetworkDeps = {
  readonly cni: CniRunner;
  /** The current configuration; rejects while the node has no podCIDR. */
  readonly config: () => Promise<CniConfig>;
  /** Only `expect` needs them. */
  readonly directories?: Pick<CniNetwork, 'confDir' | 'binDirs'>;
  /** Publishes host ports in the service proxy. */
  readonly publish: (
    owner: PublishingPod,
    podIps: readonly string[],
    ports: readonly HostPort[],
  ) => Promise<void>;
  /** Directory of our own for results and addresses. */
  readonly stateDir: string;
  readonly log: Logger;
};

export interface PodNetworkAgent {
  /** Announces an ADD by the runtime. Rejects while the node has no podCIDR. */
  expect(): Promise<ExpectedAttachment>;
  /** True while the runtime may hold reservations that no attachment names yet. */
  isExpecting(): boolean;
  attach(target: PodNetworkTarget, signal: AbortSignal): Promise<PodNetworkAttachment>;
  detach(target: PodNetworkTarget, signal: AbortSignal): Promise<void>;
  /** Publishes the host ports of pods that were attached before a restart. */
  restore(): Promise<void>;
  /** Attachments by container id; without IPs during ADD and DEL. */
  attached(): Promise<ReadonlyMap<string, Attachment>>;
  /**
   * Releases the attachments of containers not in `alive`. Tries all, then rejects with the first
   * failure.
   */
  collect(alive: ReadonlySet<string>, signal: AbortSignal): Promise<void>;
}

/** Pod network operations over CNI. All are idempotent per container id. */
export function createPodNetwork(deps: PodNetworkDeps): PodNetworkAgent {
  return new CniPodNetwork(deps);
}

class CniPodNetwork implements PodNetworkAgent {
  readonly #deps: PodNetworkDeps;
  readonly #files: AttachmentFiles;
  readonly #addresses: LastAddresses;
  /** ADDs in progress, by container id. DEL waits for them, as their caller may have timed out. */
  readonly #attaching = new Map<string, Promise<unknown>>();

  readonly #releasing = new Set<string>();
  readonly #expected = new Set<ExpectedAttachment>();

  constructor(deps: PodNetworkDeps) {
    this.#deps = deps;
    this.#files = new AttachmentFiles(`${deps.stateDir}/attachments`, deps.log);
    this.#addresses = new LastAddresses(`${deps.stateDir}/addresses.json`);
  }

  async expect(): Promise<ExpectedAttachment> {
    const { directories, config } = this.#deps;
    invariant(
      directories !== undefined,
      'a pod network that expects attachments knows its directories',
    );
    const { name, plugins } = await config();
    const expected: ExpectedAttachment = {
      network: { name, plugins, ...directories },
      [Symbol.dispose]: () => void this.#expected.delete(expected),
    };
    this.#expected.add(expected);
    return expected;
  }

  isExpecting(): boolean {
    return this.#expected.size > 0;
  }

  async attach(target: PodNetworkTarget, signal: AbortSignal): Promise<PodNetworkAttachment> {
    const { containerId } = target;
    const attaching = this.#attach(target, signal);
    this.#attaching.set(containerId, attaching);
    try {
      return await attaching;
    } finally {
      if (this.#attaching.get(containerId) === attaching) this.#attaching.delete(containerId);
    }
  }

  async detach(target: PodNetworkTarget, signal: AbortSignal): Promise<void> {
    await this.#attaching.get(target.containerId)?.catch(() => {});
    const known = await this.#files.read(target.containerId);
    if (known) await this.#release(target, known, signal);
  }

  async #attach(target: PodNetworkTarget, signal: AbortSignal): Promise<PodNetworkAttachment> {
    const { publish, cni } = this.#deps;
    const { containerId, hostPorts } = target;
    const known = await this.#files.read(containerId);
    if (known && known.ips.length > 0) return { ips: known.ips };
    // An interrupted ADD: plugins refuse a second one without a DEL.
    if (known) await this.#release(target, known, signal);
    const shaped =
      target.bandwidth !== undefined && !target.byRuntime?.isFixed && (await cni.has(SHAPER));
    const own = await this.#deps.config();
    const config = shaped ? withBandwidth(own, target.bandwidth) : own;
    const { ips, ...added } =
      (await this.#takeFromRuntime(target, { own, shaped }, signal)) ??
      (await this.#addWithFormerAddress(target, config, signal));
    await this.#files.write(containerId, { config, ips, hostPorts, ...added });
    await this.#addresses.remember(target.podUid, ips).catch((error: unknown) => {
      this.#deps.log.warn({ error: messageOf(error) }, 'saving a pod IP failed');
    });
    if (hostPorts.length > 0) await publish(target, ips, hostPorts);
    return { ips, ...(target.bandwidth && !shaped ? { unshaped: true } : {}) };
  }

  async restore(): Promise<void> {
    for (const containerId of await this.#files.list()) {
      const known = await this.#files.read(containerId);
      if (!known || known.ips.length === 0 || known.hostPorts.length === 0) continue;
      await this.#deps.publish(ownerOf(containerId, known), known.ips, known.hostPorts);
      this.#deps.log.debug({ containerId }, 'restored the host ports of a pod');
    }
  }

  async attached(): Promise<ReadonlyMap<string, Attachment>> {
    // Note the running DELs before reading the files: a DEL may finish after its own file has been
    // read, but before the other files have.
    const wasReleasing = new Set(this.#releasing);
    const found = [...(await this.#files.all())].map(([containerId, attachment]) => {
      const isLeaving = wasReleasing.has(containerId) || this.#releasing.has(containerId);
      return [containerId, isLeaving ? { ...attachment, ips: [] } : attachment] as const;
    });
    return new Map(found);
  }

  async collect(alive: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    let failure: unknown;
    for (const containerId of await this.#files.list()) {
      if (alive.has(containerId)) continue;
      await this.#attaching.get(containerId)?.catch(() => {});
      const known = await this.#files.read(containerId);
      if (!known) {
        // The file is corrupt, so DEL is impossible. The IP is released as an orphaned reservation.
        await this.#files.remove(containerId);
        continue;
      }
      await this.#release({ containerId, netnsPath: '' }, known, signal).catch((error: unknown) => {
        failure ??= error;
      });
    }
    if (failure !== undefined) throw failure;
  }

  /**
   * Returns the outcome of the runtime's ADD, if there was one and it will do. The runtime can
   * neither request the pod's former address nor chain the shaper. If the pod needs either, the
   * runtime's ADD is undone, so that the caller can run its own. No container has started yet.
   */
  async #takeFromRuntime(
    target: PodNetworkTarget,
    { own, shaped }: { readonly own: CniConfig; readonly shaped: boolean },
    signal: AbortSignal,
  ): Promise<Added | undefined> {
    if (target.byRuntime === undefined) return undefined;
    const { result, isFixed = false } = target.byRuntime;
    const args = argsOf(target);
    if (result && !shaped) {
      const ips = addressesOf(own, result);
      const [former = ips[0]] = await this.#addresses.of(target.podUid);
      // Other networks ignore the request for an address.
      if (isFixed || former === ips[0] || !reservationsOf(own)) return { ips, args, result };
    }
    await this.#deps.cni.del(own, containerOf(target, { args }), signal);
    return undefined;
  }

  /**
   * Runs ADD, and requests the addresses that the pod last had on this node. If it had none, or
   * they are taken, the pod gets any free addresses.
   */
  async #addWithFormerAddress(
    target: PodNetworkTarget,
    config: CniConfig,
    signal: AbortSignal,
  ): Promise<Added> {
    const [former, ...further] = await this.#addresses.of(target.podUid);
    if (former === undefined) return this.#add(target, { config, args: argsOf(target) }, signal);
    try {
      const args = { ...argsOf(target), [ADDRESS_ARGUMENT]: former };
      return await this.#add(target, { config: requesting(config, further), args }, signal);
    } catch (error) {
      if (!hasCode(error, 'network-failed')) throw error;
      const facts = { pod: `${target.namespace}/${target.name}`, former, error: messageOf(error) };
      this.#deps.log.info(facts, 'the previous pod IP is not available');
      return this.#add(target, { config, args: argsOf(target) }, signal);
    }
  }

  async #add(
    target: PodNetworkTarget,
    { config, args }: Pick<Attachment, 'config' | 'args'>,
    signal: AbortSignal,
  ): Promise<Added> {
    const begun: Attachment = { config, args, ips: [], hostPorts: [] };
    // Written before ADD, so that DEL is possible after a crash.
    await this.#files.write(target.containerId, begun);
    try {
      const result = await this.#deps.cni.add(config, containerOf(target, { args }), signal);
      return { ips: addressesOf(config, result), args, result };
    } catch (error) {
      // Undo the failed ADD with a signal of its own: the caller's signal may have fired, and be
      // the reason for the failure.
      const late = AbortSignal.timeout(RELEASE_DEADLINE_MS);
      await this.#release(target, begun, late).catch(() => {});
      throw error;
    }
  }

  async #release(
    target: Pick<PodNetworkTarget, 'containerId' | 'netnsPath'>,
    known: Attachment,
    signal: AbortSignal,
  ): Promise<void> {
    const { cni, publish } = this.#deps;
    const { containerId } = target;
    this.#releasing.add(containerId);
    try {
      if (known.hostPorts.length > 0) await publish(ownerOf(containerId, known), [], []);
      await cni.del(known.config, containerOf(target, known), signal);
      await this.#files.remove(containerId);
    } finally {
      this.#releasing.delete(containerId);
    }
  }
}

/** CNI_ARGS holds one IP; further ones are requested in the configuration (`args.cni.ips`). */
function requesting(config: CniConfig, ips: readonly string[]): CniConfig {
  if (ips.length === 0) return config;
  const plugins = config.plugins.map((plugin) =>
    plugin['ipam'] ? { args: { cni: { ips } }, ...plugin } : plugin,
  );
  return { ...config, plugins };
}

function addressesOf(config: CniConfig, result: CniResult): readonly string[] {
  const ips = (result.ips ?? []).map(({ address }) => address.split('/')[0] ?? address);
  if (ips.length > 0) return ips;
  throw new SkeinError('network-failed', `CNI network "${config.name}" gave the pod no address`);
}

const containerOf = (
  { containerId, netnsPath }: Pick<PodNetworkTarget, 'containerId' | 'netnsPath'>,
  { args, result }: Pick<Attachment, 'args' | 'result'>,
): CniContainer => ({ containerId, netnsPath, args, ...(result && { result }) });

const ownerOf = (containerId: string, { args }: Pick<Attachment, 'args'>): PublishingPod => ({
  containerId,
  namespace: args['K8S_POD_NAMESPACE'] ?? '',
  name: args['K8S_POD_NAME'] ?? '',
});

const argsOf = (target: PodNetworkTarget): Record<string, string> => ({
  K8S_POD_NAMESPACE: target.namespace,
  K8S_POD_NAME: target.name,
  K8S_POD_UID: target.podUid,
  K8S_POD_INFRA_CONTAINER_ID: target.containerId,
});

/** A burst of one second's traffic, so that short responses are not delayed. */
function burstOf(bitsPerSecond: number): number {
  return Math.min(BURST_BITS, bitsPerSecond);
}

/** Chains the CNI bandwidth plugin behind the others when the pod asks for limits. */
function withBandwidth(config: CniConfig, limits: PodNetworkTarget['bandwidth']): CniConfig {
  if (!limits) return config;
  const { ingressBits, egressBits } = limits;
  const plugin = {
    type: SHAPER,
    ...(ingressBits ? { ingressRate: ingressBits, ingressBurst: burstOf(ingressBits) } : {}),
    ...(egressBits ? { egressRate: egressBits, egressBurst: burstOf(egressBits) } : {}),
  };
  return { ...config, plugins: [...config.plugins, plugin] };
}
