/**
 * Runs one probe: maintains its Injections, and merges their samples with the leader's own. A
 * prober is a node or pod that takes samples, and has one Injection.
 */

import { formatKey } from '../../../../client/keys.ts';
import type { Client } from '../../../../client/types.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import { formatLabels } from '../../../../resources/common/labels.ts';
import type { ExperimentReference, Injection } from '../../kinds/injection.ts';
import {
  type Check,
  destinationOf,
  type ProbeOrder,
  type ProbeResults,
  type ProbeSecond,
  type Sampling,
  secondOf,
  serviceNamedBy,
} from '../../kinds/probes.ts';
import {
  createInjection,
  deleteInjection,
  injectionsOf,
  patchInjection,
} from '../common/injections.ts';
import { type ExpectedPod, type JoinedSecond, joinSeconds } from './join-seconds.ts';
import type { OwnerClock } from './owner-clock.ts';
import { hasRoomForProber, PROBERS_MAX, whyAtProbeLimit } from './probe-limit.ts';
import {
  chooseProbers,
  healthyNodes,
  nodeProbers,
  type PodChoice,
  PROBERS,
  type Prober,
  podProbers,
  proberKey,
} from './probers.ts';
import { type Resolved, resolveService } from './resolve-service.ts';

export type ProbeOwner = {
  readonly client: Client;
  readonly reference: ExperimentReference & { readonly namespace: string };
  readonly time: OwnerClock;
};

/** Without `check`, no Injection is created, and the leader adds its own samples with `record`. */
export type RunOptions = Sampling & {
  readonly name: string;
  readonly check?: Check;
  /** The pods in which the check runs. By default it runs on nodes. */
  readonly pods?: PodChoice;
};

/** How long to wait for a prober's results, beyond the probe's timeout. */
const LATE_MS = 8_000;
/** A prober whose results are late by more than this, beyond the probe's timeout, is replaced. */
const SILENT_MS = 15_000;
/**
 * A new leader gives up on no prober for this long, because reports that were held up by the
 * election are still arriving.
 */
const CATCH_UP_MS = 5_000;
const OWN_SECONDS_MAX = 60;

const orderOf = ({ spec }: Injection) => spec.fault as ProbeOrder;
const resultsOf = ({ status }: Injection) => status?.results as ProbeResults | undefined;
const keyOfProber = ({ spec }: Injection) => spec.targets.map(proberKey).join();

export class ProbeRun {
  /** The node on which `skein chaos stop` has ended a prober. */
  stoppedOn: string | undefined;
  readonly #owner: ProbeOwner;
  readonly #options: RunOptions;
  readonly #own = new Map<number, ProbeSecond>();
  /** Probers that have failed are chosen last. */
  readonly #failed = new Set<string>();
  /** The pods that should have samples, by `proberKey`, as of the last call of `observe`. */
  #pods = new Map<string, ExpectedPod>();

  constructor(owner: ProbeOwner, options: RunOptions) {
    this.#owner = owner;
    this.#options = options;
  }

  /**
   * Adds a sample that the leader took itself, at most one per second. A `message` marks a failure.
   */
  record(message: string | undefined): void {
    const atMs = secondOf(this.#owner.time.nowMs());
    if (this.#own.has(atMs)) return;
    const failure = message === undefined ? { errors: 0 } : { errors: 1, message };
    this.#own.set(atMs, { atMs, samples: 1, slow: 0, ...failure });
    const [oldest] = this.#own.keys();
    if (oldest !== undefined && this.#own.size > OWN_SECONDS_MAX) this.#own.delete(oldest);
  }

  /** Replaces unhealthy probers. Returns the samples of the others, and until when they are complete. */
  async observe(): Promise<{ untilMs: number; seconds: readonly JoinedSecond[] }> {
    const { time } = this.#owner;
    const { check, intervalMs, timeoutMs } = this.#options;
    const probers = check && (await this.#keepProbers(check));
    const reports = (probers ?? []).flatMap((one) => resultsOf(one) ?? []);
    const nowMs = time.nowMs();
    const reportedMs = reports.length > 0 ? Math.min(...reports.map((one) => one.untilMs)) : 0;
    const givenUpMs = time.watchedMs() > CATCH_UP_MS ? nowMs - timeoutMs - LATE_MS : 0;
    const untilMs = secondOf(probers ? Math.min(nowMs, Math.max(reportedMs, givenUpMs)) : nowMs);
    const all = [...this.#own.values(), ...reports.flatMap(({ seconds }) => seconds)];
    const complete = all.filter(({ atMs }) => atMs < untilMs);
    return { untilMs, seconds: joinSeconds(complete, [...this.#pods.values()], intervalMs) };
  }

  /**
   * Creates and deletes Injections, and returns the existing ones that were kept. If the check
   * cannot run at all, records a failed sample and returns undefined.
   */
  async #keepProbers(check: Check): Promise<readonly Injection[] | undefined> {
    const { client, reference } = this.#owner;
    const { name, pods } = this.#options;
    const resolved = this.#resolve(check);
    const all = pods ? podProbers(client, pods) : nodeProbers(client);
    const able = all.filter(({ isReady }) => isReady);
    const present = injectionsOf(client, reference.kind, formatKey(reference)).filter(
      (one) => one.spec.experiment.uid === reference.uid && orderOf(one).name === name,
    );
    const problem =
      problemOf(resolved, pods, able) ??
      (present.length === 0 ? whyAtProbeLimit(client, reference.namespace) : undefined);
    const isHealthy = healthyNodes(client);
    const candidates = problem ? [] : able.filter(({ nodeName }) => isHealthy(nodeName));
    const keys = new Set(candidates.map(({ target }) => proberKey(target)));
    const addresses = resolved && 'addresses' in resolved && { '.': resolved.addresses };
    const kept: Injection[] = [];
    for (const injection of present) {
      if (this.#hasFailed(injection) || !keys.has(keyOfProber(injection))) {
        await deleteInjection(client, injection);
        continue;
      }
      kept.push(injection);
      if (addresses && !sameJson(addresses, injection.spec.addresses)) {
        await patchInjection(client, injection, { addresses });
      }
    }
    const rank = ({ target }: Prober) => Number(this.#failed.has(proberKey(target)));
    candidates.sort((a, b) => rank(a) - rank(b));
    const ordered = new Set(kept.map(keyOfProber));
    for (const { nodeName, target } of chooseProbers(candidates, ordered)) {
      if (ordered.size >= PROBERS && !hasRoomForProber(client, reference.namespace)) break;
      ordered.add(proberKey(target));
      const order = {
        nodeName,
        experiment: reference,
        fault: this.#order(check),
        targets: [target],
      };
      const spec = { ...order, faultKind: 'Probe' as const, ...(addresses && { addresses }) };
      await createInjection(client, spec, `${name} ${proberKey(target)}`);
    }
    this.#expect(pods && !problem ? all : [], { able: keys, ordered }, kept);
    if (problem === undefined) return kept;
    this.record(problem);
    return undefined;
  }

  /** Notes which pods should have samples. The sets hold keys of probers. */
  #expect(
    pods: readonly Prober[],
    { able, ordered }: Record<'able' | 'ordered', ReadonlySet<string>>,
    kept: readonly Injection[],
  ): void {
    const results = new Map(kept.map((one) => [keyOfProber(one), resultsOf(one)]));
    const before = this.#pods;
    this.#pods = new Map();
    for (const { target, isReady } of pods) {
      const key = proberKey(target);
      const sinceMs = before.get(key)?.ableSinceMs ?? this.#owner.time.nowMs();
      this.#pods.set(key, {
        id: target.id,
        seconds: results.get(key)?.seconds ?? [],
        ableSinceMs: able.has(key) ? sinceMs : undefined,
        obstacle: ordered.has(key) ? undefined : obstacleOf(isReady, able.has(key)),
      });
    }
  }

  /**
   * Resolves the check's Service. Undefined for an `exec` check, and for a host that is not a
   * Service.
   */
  #resolve(check: Check): Resolved | undefined {
    const { client, reference } = this.#owner;
    const { host = '', port = 0 } = destinationOf(check) ?? {};
    const service = serviceNamedBy(host, reference.namespace);
    const isFromNode = this.#options.pods === undefined;
    return service && resolveService(client, service, { port, isFromNode });
  }

  #order(check: Check): ProbeOrder {
    const { time } = this.#owner;
    const { name, intervalMs, timeoutMs, slowMs } = this.#options;
    const sampling = { intervalMs, timeoutMs, ...(slowMs !== undefined && { slowMs }) };
    return { name, check, ...sampling, originMs: time.originMs, orderedAtMs: time.nowMs() };
  }

  #hasFailed(injection: Injection): boolean {
    const { time } = this.#owner;
    const { ended } = injection.status ?? {};
    if (ended === 'Stopped') this.stoppedOn = injection.spec.nodeName;
    const untilMs = resultsOf(injection)?.untilMs ?? orderOf(injection).orderedAtMs;
    const behindMs = time.nowMs() - untilMs;
    const { intervalMs, timeoutMs } = this.#options;
    // A prober's results normally reach at most to its next sample. If they are further ahead, it
    // was started by a leader with a wrong clock.
    const isOff = behindMs > timeoutMs + SILENT_MS || -behindMs > intervalMs + SILENT_MS;
    if (ended === undefined && !(isOff && time.watchedMs() > CATCH_UP_MS)) return false;
    this.#failed.add(keyOfProber(injection));
    return true;
  }
}

function problemOf(
  resolved: Resolved | undefined,
  pods: PodChoice | undefined,
  able: readonly Prober[],
): string | undefined {
  if (resolved && 'problem' in resolved) return resolved.problem;
  if (pods === undefined || able.length > 0) return undefined;
  const container = pods.container ? ` and a container ${pods.container}` : '';
  return `no pod with the labels ${formatLabels(pods.labels)}${container} is ready`;
}

function obstacleOf(isReady: boolean, isAble: boolean): string {
  if (!isReady) return 'it is not ready';
  if (!isAble) return 'its node is not ready, or under a fault';
  return `a namespace can have ${PROBERS_MAX} probers: narrow labelSelectors`;
}
