/** The model of a primary's daemon, with the file system and the application on top of it. */

import type {
  Advanced,
  Graph,
  Peer,
  SessionState,
  Step,
} from '../../../src/features/volumes/node/steps.ts';
import type { Laws } from './laws.ts';
import { blocksOf, type Image, type Machine, type ReceiverDaemon } from './machine.ts';
import type { Task, VolumeWorld } from './world.ts';

export type Link = {
  readonly peer: Peer;
  readonly daemon: ReceiverDaemon;
  /** It never answers again. */
  isBroken?: boolean;
  /** It acknowledges and discards everything. */
  isReleased?: boolean;
  isCaughtUp?: boolean;
  /** Its receiver's disk returned an error. */
  hasFailed?: boolean;
  /** Since when a request has been waiting for it. */
  waitingSinceMs?: number | undefined;
};

type Request = (image: Image) => void;

/** Sends one request at a time to its own copy and all links of its graph, and waits for ever. */
export class Session {
  readonly key: string;
  readonly machine: Machine;
  readonly image: Image;
  isRunning = true;
  phase: SessionState['phase'] = 'new';
  graph: Graph | undefined;
  links: Link[] = [];
  grownBytes = 0;
  advanced: Advanced | undefined;
  /** Its own disk returned an error. */
  hasFailed = false;
  readonly #world: VolumeWorld;
  readonly #laws: Laws;
  #isWritingLocally = false;

  constructor({ world, laws }: { world: VolumeWorld; laws: Laws }, machine: Machine, image: Image) {
    this.#world = world;
    this.#laws = laws;
    this.key = world.newId('session');
    this.machine = machine;
    this.image = image;
  }

  observe(): SessionState {
    return {
      key: this.key,
      phase: this.isRunning ? this.phase : 'dead',
      graph: this.graph,
      peers: this.links.map(({ peer }) => peer),
      caughtUp: this.links.filter((link) => link.isCaughtUp).map(({ peer }) => peer.link),
      grownBytes: this.grownBytes,
      advanced: this.advanced,
    };
  }

  /** Flushes, and replaces the graph by one over links that it has already. */
  *connect(graph: Graph): Task {
    if (this.graph && !(yield* this.#flush())) return;
    yield this.#isIdle;
    this.graph = graph;
    this.links = this.#linksOfGraph();
    if (this.phase === 'new') this.phase = 'running';
  }

  mount(): void {
    this.#laws.onMount(this);
    this.phase = 'mounted';
    this.#world.spawn(this.#runApplication(), this);
  }

  *advance(cluster: string, { generation, isLast }: Step & { kind: 'advance' }): Task {
    yield this.#isIdle;
    const isDone = yield* this.#sendToAll((image) => {
      image.generation = { ...generation, cluster };
    });
    if (isDone)
      this.advanced = { generation: { ...generation, offset: 0 }, isLast, isOutdated: false };
  }

  *unmount(): Task {
    this.phase = 'running';
    if (yield* this.#flush()) this.phase = 'flushed';
  }

  /** Writes through each block that differs from the receiver's digest, between other requests. */
  *catchUp(link: Link): Task {
    const { digests } = link.daemon;
    if (digests === undefined) throw new Error('a catch-up needs a receiver with digests');
    yield this.#isIdle;
    const { generation } = this.image;
    this.#send(link, (image) => Object.assign(image, { generation, wentBack: false }));
    yield this.#isIdle;
    for (let block = 0; block < blocksOf(this.graph?.sizeBytes ?? 0); block++) {
      const isEqual = digests[block] === this.image.cached[block];
      yield this.#world.random.int(1, 150);
      this.#world.count(isEqual ? 'block skipped' : 'block copied');
      if (isEqual) continue;
      yield this.#isIdle;
      const value = this.image.cached[block] ?? 0;
      this.#send(link, (image) => {
        image.cached[block] = value;
        image.durable[block] = value;
      });
      yield this.#isIdle;
    }
    link.isCaughtUp = !link.hasFailed;
    this.advanced = undefined;
  }

  *#runApplication(): Task {
    const { random } = this.#world;
    for (;;) {
      yield this.#isIdle;
      if (this.phase !== 'mounted') return;
      const isDone = yield* random.chance(0.6) ? this.#write() : this.#flush();
      // A file system shuts down at an I/O error.
      if (!isDone) return;
      yield random.int(1, this.#world.mayFail(0.05) ? 3000 : 400);
    }
  }

  *#write(): Task<boolean> {
    const block = this.#world.random.int(0, blocksOf(this.graph?.sizeBytes ?? 0) - 1);
    const { value, acknowledge } = this.#laws.beginWrite(this, block);
    const isDone = yield* this.#sendToAll((image) => {
      image.cached[block] = value;
    });
    if (isDone) acknowledge();
    return isDone;
  }

  *#flush(): Task<boolean> {
    yield this.#isIdle;
    const acknowledge = this.#laws.beginFlush(this);
    const isDone = yield* this.#sendToAll((image) => image.sync());
    if (isDone) acknowledge();
    return isDone;
  }

  *#sendToAll(request: Request): Task<boolean> {
    const links = this.#linksOfGraph();
    for (const link of links) this.#send(link, request);
    this.#isWritingLocally = true;
    this.#world.spawn(this.#applyLocally(request), this);
    yield this.#isIdle;
    if (this.hasFailed || links.some((link) => link.hasFailed)) this.isRunning = false;
    return this.isRunning;
  }

  *#applyLocally(request: Request): Task {
    if (this.machine.isDiskFailing) this.hasFailed = true;
    else request(this.image);
    yield 1;
    this.#isWritingLocally = false;
  }

  #send(link: Link, request: Request): void {
    if (link.isReleased || !this.isRunning) return;
    link.waitingSinceMs = this.#world.nowMs;
    this.#world.spawn(this.#deliver(link, request), link.daemon);
  }

  /** A task of the receiver: a request on its way arrives even after its session has ended. */
  *#deliver(link: Link, request: Request): Task {
    const { machine, image } = link.daemon;
    yield () => !this.machine.cutFrom.has(machine);
    if (link.isBroken) return;
    const hasFailed = machine.isDiskFailing;
    if (!hasFailed) request(image);
    yield this.#world.latencyMs();
    yield () => !link.isBroken && !machine.cutFrom.has(this.machine);
    link.hasFailed ||= hasFailed;
    link.waitingSinceMs = undefined;
  }

  #linksOfGraph(): Link[] {
    return this.links.filter(({ peer }) => this.graph?.links.includes(peer.link));
  }

  readonly #isIdle = (): boolean =>
    !this.isRunning ||
    (!this.#isWritingLocally &&
      this.links.every((link) => link.isReleased || link.waitingSinceMs === undefined));
}
