/**
 * The current flow schemas and priority levels: follows the stored objects, classifies requests,
 * and lets levels borrow seats. Requests that wait in a deleted or changed level stay there.
 */

import type { FlowSchema, PriorityLevelConfiguration } from '../../resources/generated/kinds.ts';
import { resourcePrefix } from '../../store/keys.ts';
import type { StoreReader, StoreWatch } from '../../store/types.ts';
import type { Attributes } from '../auth/authorizer.ts';
import type { UserInfo } from '../types.ts';
import {
  distinguisherOf,
  type FlowConfiguration,
  flowConfiguration,
  matchesSchema,
} from './classify.ts';
import { SchemaCounts } from './metrics.ts';
import { hashFlow, type LevelConfig, PriorityLevel, type Queue } from './priority-level.ts';
import { borrowSeats, type SeatRange, seatRanges, type Wish } from './seats.ts';

/** Requests with the same schema and distinguisher: the unit of fairness. */
export type Flow = {
  readonly counts: SchemaCounts;
  /** Undefined: the flow is exempt. */
  readonly level: PriorityLevel | undefined;
  readonly hand: readonly Queue[];
  /**
   * Names and values of the headers X-Kubernetes-PF-FlowSchema-UID and
   * X-Kubernetes-PF-PriorityLevel-UID.
   */
  readonly headers: readonly string[];
};

const GROUP = 'flowcontrol.apiserver.k8s.io';

/** The configuration of one server. */
export class LiveFlows {
  readonly #store: Pick<StoreReader, 'view' | 'watch'>;
  readonly #seats: number;
  readonly #watch: StoreWatch | undefined;
  readonly #flows = new FlowCache<Flow>();
  readonly #levels = new Map<string, PriorityLevel>();
  readonly #counts = new Map<string, SchemaCounts>();
  #configuration: FlowConfiguration | undefined;
  #ranges: ReadonlyMap<string, SeatRange> = new Map();

  /** @param seats of all levels together. */
  constructor(store: Pick<StoreReader, 'view' | 'watch'>, seats: number) {
    this.#store = store;
    this.#seats = seats;
    const watching = store.watch(`/${GROUP}/`, undefined, () => {
      this.#configuration = undefined;
    });
    this.#watch = watching.kind === 'watching' ? watching.watch : undefined;
  }

  /** The flow that a request belongs to. */
  classify(request: Attributes, nowMs: number): Flow {
    const configuration = this.#follow(nowMs);
    return this.#flows.get(request) ?? this.#flows.add(request, this.#flow(configuration, request));
  }

  /** The levels that have limits. */
  levels(nowMs: number): Iterable<PriorityLevel> {
    this.#follow(nowMs);
    return this.#levels.values();
  }

  /** The counters of each flow schema. */
  counts(): Iterable<SchemaCounts> {
    return this.#counts.values();
  }

  /**
   * Adjusts each level's seats to its demand since the last call. Returns true while a level wants
   * more than its nominal seats.
   */
  borrow(nowMs: number): boolean {
    const wishes = new Map<string, Wish>();
    let isUneven = false;
    for (const [name, level] of this.#levels) {
      const range = this.#ranges.get(name);
      const demand = level.takeDemand(nowMs);
      if (range !== undefined) wishes.set(name, { range, demand });
      if (demand.highest > level.nominalSeats) isUneven = true;
    }
    const seats = isUneven ? borrowSeats(wishes) : undefined;
    for (const [name, level] of this.#levels) level.seats = seats?.get(name) ?? level.nominalSeats;
    return isUneven;
  }

  /** Stops following the store. */
  close(): void {
    this.#watch?.close();
  }

  /** Rereads the objects if one has changed. */
  #follow(nowMs: number): FlowConfiguration {
    if (this.#configuration !== undefined) return this.#configuration;
    const read = <T>(plural: string) =>
      [...this.#store.view(resourcePrefix(GROUP, plural)).values()].map(
        ({ object }) => object as T,
      );
    const configuration = flowConfiguration(
      read<FlowSchema>('flowschemas'),
      read<PriorityLevelConfiguration>('prioritylevelconfigurations'),
    );
    const { levels, schemas } = configuration;
    this.#ranges = seatRanges(
      this.#seats,
      new Map([...levels].map(([name, { spec }]) => [name, spec])),
    );
    for (const [name, { spec }] of levels) {
      if (spec.limited === undefined) continue;
      const config = levelConfig(spec.limited, this.#ranges.get(name)?.nominal ?? 0);
      const known = this.#levels.get(name);
      if (known === undefined) this.#levels.set(name, new PriorityLevel(name, config, nowMs));
      else known.configure(config);
    }
    for (const name of this.#levels.keys()) if (!levels.has(name)) this.#levels.delete(name);
    const names = new Set(schemas.map(countsKey));
    for (const key of this.#counts.keys()) if (!names.has(key)) this.#counts.delete(key);
    this.#flows.clear();
    this.#configuration = configuration;
    return configuration;
  }

  #flow(configuration: FlowConfiguration, request: Attributes): Flow {
    const { schemas, levels, catchAll } = configuration;
    const schema = schemas.find((one) => matchesSchema(one, request)) ?? catchAll;
    const levelName = schema.spec.priorityLevelConfiguration.name;
    const level = this.#levels.get(levelName);
    const key = countsKey(schema);
    let counts = this.#counts.get(key);
    if (counts === undefined) {
      counts = new SchemaCounts(levelName, schema.metadata.name);
      this.#counts.set(key, counts);
    }
    const hash = hashFlow(schema.metadata.name, distinguisherOf(schema, request));
    const headers = [
      'X-Kubernetes-PF-FlowSchema-UID',
      schema.metadata.uid ?? '',
      'X-Kubernetes-PF-PriorityLevel-UID',
      levels.get(levelName)?.metadata.uid ?? '',
    ];
    return { counts, level, hand: level?.hand(hash) ?? [], headers };
  }
}

function levelConfig(
  limited: NonNullable<PriorityLevelConfiguration['spec']['limited']>,
  nominalSeats: number,
): LevelConfig {
  const queuing = limited.limitResponse?.queuing;
  if (queuing === undefined) return { nominalSeats };
  const { queues = 1, handSize = 1, queueLengthLimit = 1 } = queuing;
  return { nominalSeats, queuing: { queues, handSize, queueLengthLimit } };
}

function countsKey({ metadata, spec }: FlowSchema): string {
  return `${spec.priorityLevelConfiguration.name}/${metadata.name}`;
}

/**
 * The cache is cleared at this size, so that requests with invented names cannot fill the memory.
 */
const ENTRIES_MAX = 20_000;

/** Classifications by user, verb, resource and namespace. Cleared with the configuration. */
class FlowCache<T> {
  /** All requests of a connection share one UserInfo: it is looked up without building strings. */
  #byUser = new WeakMap<UserInfo, Map<string, T>>();
  readonly #byIdentity = new Map<string, Map<string, T>>();
  #entries = 0;

  get(request: Attributes): T | undefined {
    return this.#ofUser(request.user).get(keyOf(request));
  }

  /** Adds `value` to the cache and returns it. */
  add(request: Attributes, value: T): T {
    if (this.#entries >= ENTRIES_MAX) this.clear();
    this.#ofUser(request.user).set(keyOf(request), value);
    this.#entries++;
    return value;
  }

  clear(): void {
    this.#byUser = new WeakMap();
    this.#byIdentity.clear();
    this.#entries = 0;
  }

  #ofUser(user: UserInfo): Map<string, T> {
    const known = this.#byUser.get(user);
    if (known !== undefined) return known;
    const identity = [user.name, ...user.groups].join('\0');
    let found = this.#byIdentity.get(identity);
    if (found === undefined) {
      if (this.#byIdentity.size >= ENTRIES_MAX) this.clear();
      found = new Map();
      this.#byIdentity.set(identity, found);
    }
    this.#byUser.set(user, found);
    return found;
  }
}

function keyOf(request: Attributes): string {
  if (request.path !== undefined) return `${request.verb} ${request.path}`;
  const { verb, group, resource, subresource, namespace } = request;
  return `${verb} ${group}/${resource}/${subresource} ${namespace}`;
}
