/** Follows Services, EndpointSlices and pods, and turns those that changed into records. */

import { formatKey, parseKey } from '../../../src/client/keys.ts';
import type { Client, KindMap, ObjectKey } from '../../../src/client/types.ts';
import { largestBeyond, NamespaceSizes } from '../common/namespace-sizes.ts';
import type { RecordFiles } from './record-files.ts';
import {
  type DnsRecord,
  endpointPodRecords,
  essentialRecords,
  podRecords,
  serviceRecords,
  weightOf,
} from './records.ts';

/**
 * The kinds in the order in which `flush` handles them. Slices come first, because a changed slice
 * marks its Service as dirty.
 */
export const RECORD_KINDS = ['EndpointSlice', 'Service', 'Pod'] as const;
type Kind = (typeof RECORD_KINDS)[number];

export type ClusterRecordsDeps = {
  readonly client: Pick<Client, 'informer'>;
  /** Called once when a Service loses records to its namespace's limit. */
  readonly reportTooLarge: (service: KindMap['Service'], message: string) => void;
};

export type ClusterRecordsOptions = {
  readonly domain: string;
  /** The search domains of this node's pods are followed. */
  readonly nodeName: string;
  /** A worker holds few pods, so it also names those in EndpointSlices. Default false. */
  readonly isWorker?: boolean;
  /**
   * The limit on the total weight (`weightOf`) of the records of one namespace's Services. Default
   * 200,000.
   */
  readonly weightMax?: number;
};

const WEIGHT_MAX = 200_000;
/**
 * Limits the pod names that a worker takes from one namespace's EndpointSlices, as a fraction of
 * `weightMax`.
 */
const POD_NAMES_SHARE = 0.1;

export class ClusterRecords {
  readonly #client: Pick<Client, 'informer'>;
  readonly #reportTooLarge: ClusterRecordsDeps['reportTooLarge'];
  readonly #domain: string;
  readonly #nodeName: string;
  readonly #isWorker: boolean;
  readonly #weightMax: number;
  readonly #weights = new NamespaceSizes();
  readonly #podNames = new NamespaceSizes();
  /** By namespace, the Services that have only their essential records. */
  readonly #reduced = new Map<string, ReadonlySet<string>>();
  readonly #dirty: Record<Kind, Set<string>> = {
    EndpointSlice: new Set(),
    Service: new Set(),
    Pod: new Set(),
  };
  /** The objects that existed at `watch`, until the first flush has marked them. */
  readonly #unread = new Map<Kind, Iterable<ObjectKey>>();
  /**
   * Kept here instead of in an informer's index: the first flush would build such an index in a
   * single turn of the event loop, and block it.
   */
  readonly #slicesByService = new Map<string, readonly string[]>();
  readonly #serviceBySlice = new Map<string, string>();

  constructor(deps: ClusterRecordsDeps, options: ClusterRecordsOptions) {
    const { domain, nodeName, isWorker = false, weightMax = WEIGHT_MAX } = options;
    this.#nodeName = nodeName;
    this.#isWorker = isWorker;
    this.#client = deps.client;
    this.#reportTooLarge = deps.reportTooLarge;
    this.#weightMax = weightMax;
    this.#domain = domain;
  }

  /** Marks all objects, then each change, and calls `changed`. Returns the functions that unsubscribe. */
  watch(changed: () => void): (() => void)[] {
    return RECORD_KINDS.map((kind) => {
      const informer = this.#client.informer(kind);
      const mark = (key: ObjectKey): void => {
        this.#dirty[kind].add(formatKey(key));
        changed();
      };
      this.#unread.set(kind, informer.keys());
      const prefilter = kind === 'Pod' ? ['podIPs'] : undefined;
      return informer.subscribe(({ key }) => mark(key), prefilter, { changesOnly: true });
    });
  }

  /** Writes the records of the objects that were marked before this call. */
  *flush(files: RecordFiles): Generator<void, void> {
    const client = this.#client;
    for (const [kind, keys] of this.#unread) {
      for (const key of keys) {
        this.#dirty[kind].add(formatKey(key));
        yield;
      }
      this.#unread.delete(kind);
    }
    for (const key of this.#take('EndpointSlice')) {
      this.#indexSlice(key);
      if (this.#isWorker) this.#flushPodNames(files, key);
      yield;
    }
    yield* this.#flushServices(files);
    for (const key of this.#take('Pod')) {
      const pod = client.informer('Pod').get(parseKey(key));
      files.set(`Pod ${key}`, pod ? podRecords(pod, this.#domain) : []);
      const spec = pod?.spec.nodeName === this.#nodeName ? pod.spec : undefined;
      files.searchDomains.setOfPod(key, spec?.dnsConfig?.searches ?? []);
      yield;
    }
  }

  *#flushServices(files: RecordFiles): Generator<void, void> {
    /** By namespace, the Services that wait until all its weights are known. */
    const waiting = new Map<string, Set<string>>();
    for (const key of this.#take('Service')) {
      const { namespace = '' } = parseKey(key);
      const records = this.#recordsOf(key);
      this.#weights.set(namespace, key, weightOf(records));
      if (this.#reduced.has(namespace) || this.#weights.of(namespace).total > this.#weightMax) {
        waiting.set(namespace, (waiting.get(namespace) ?? new Set<string>()).add(key));
      } else files.set(`Service ${key}`, records);
      yield;
    }
    for (const [namespace, keys] of waiting) yield* this.#flushWithinLimit(files, namespace, keys);
  }

  *#flushWithinLimit(
    files: RecordFiles,
    namespace: string,
    changed: ReadonlySet<string>,
  ): Generator<void, void> {
    const before = this.#reduced.get(namespace) ?? new Set<string>();
    const weights = this.#weights.of(namespace);
    const reduced = largestBeyond(weights, this.#weightMax);
    if (reduced.size > 0) this.#reduced.set(namespace, reduced);
    else this.#reduced.delete(namespace);
    const message = `The DNS records of the namespace's Services count as ${weights.total}, and the limit is ${this.#weightMax}: this Service has no records of endpoints and ports. Move large headless Services to other namespaces.`;
    const moved = [...before, ...reduced].filter((key) => before.has(key) !== reduced.has(key));
    for (const key of new Set([...moved, ...changed])) {
      const service = this.#client.informer('Service').get(parseKey(key));
      if (service && reduced.has(key)) {
        files.set(`Service ${key}`, essentialRecords(service, this.#domain));
        if (!before.has(key)) this.#reportTooLarge(service, message);
      } else {
        const records = this.#recordsOf(key);
        // A Service that has grown since it was weighed is left to the next flush.
        if (weightOf(records) <= (weights.byKey.get(key) ?? 0))
          files.set(`Service ${key}`, records);
      }
      yield;
    }
  }

  #recordsOf(key: string): DnsRecord[] {
    const service = this.#client.informer('Service').get(parseKey(key));
    const slices = (this.#slicesByService.get(key) ?? []).flatMap(
      (slice) => this.#client.informer('EndpointSlice').get(parseKey(slice)) ?? [],
    );
    return service ? serviceRecords(service, slices, this.#domain) : [];
  }

  /**
   * Writes the pod names that a worker derives from a slice. They have a limit of their own,
   * separate from the Services' limit, so that a Service has the same records on every node.
   */
  #flushPodNames(files: RecordFiles, sliceKey: string): void {
    const { namespace = '', name } = parseKey(sliceKey);
    const slice = this.#client.informer('EndpointSlice').get({ namespace, name });
    const records = slice ? endpointPodRecords(slice, this.#domain) : [];
    this.#podNames.set(namespace, sliceKey, 0);
    const room = this.#weightMax * POD_NAMES_SHARE - this.#podNames.of(namespace).total;
    const kept = records.slice(0, room);
    this.#podNames.set(namespace, sliceKey, kept.length);
    files.set(`EndpointSlice ${sliceKey}`, kept);
  }

  *#take(kind: Kind): Generator<string> {
    for (const key of [...this.#dirty[kind]]) {
      this.#dirty[kind].delete(key);
      yield key;
    }
  }

  #indexSlice(key: string): void {
    const previous = this.#serviceBySlice.get(key);
    if (previous !== undefined) {
      const rest = this.#slicesByService.get(previous)?.filter((slice) => slice !== key) ?? [];
      if (rest.length > 0) this.#slicesByService.set(previous, rest);
      else this.#slicesByService.delete(previous);
      this.#serviceBySlice.delete(key);
      this.#dirty.Service.add(previous);
    }
    const metadata = this.#client.informer('EndpointSlice').get(parseKey(key))?.metadata;
    const name = metadata?.labels?.['kubernetes.io/service-name'];
    if (!name) return;
    const service = formatKey({ namespace: metadata?.namespace, name });
    this.#slicesByService.set(service, [...(this.#slicesByService.get(service) ?? []), key]);
    this.#serviceBySlice.set(key, service);
    this.#dirty.Service.add(service);
  }
}
