/**
 * Monitors a session concurrently with the keeper's steps, because any step may be stalled by a
 * link. It drops copies that hold up writes, releases the links that the committed status has
 * ended, and kills a session that cannot continue.
 */

import { connect } from 'node:net';
import { runScript } from '../../../../agents/node/common/disk-script.ts';
import { withDeadline } from '../../../lib/async.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import {
  type Copy,
  isInDoubt,
  type Receiver,
  type ReplicatedVolume,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { mayRelease } from './decide.ts';
import { decideDrop, exclusionMs, HUNG, HUNG_MS_MAX } from './decide-drop.ts';
import type { Session } from './session.ts';
import type { VolumeApi } from './volume-api.ts';

export type MonitorDeps = { readonly api: VolumeApi; readonly clock: Clock; readonly log: Logger };

type Waits = { silentMs: number; unconnectedMs: number };

export const IDLE_CHECK_MS = 1000;
const BUSY_CHECK_MS = 250;
/** After the local disk has hung for this long, the pod is better off with the other copy. */
const OWN_HUNG_MS_MAX = 60_000;
const PROBE_MS = 3000;
/**
 * The deadline for writing a drop. It is short, so that a request to a leader that has just died
 * does not hold up the next attempt.
 */
const REQUEST_MS = 1000;

export class LinkMonitor {
  readonly session: Session;
  readonly #deps: MonitorDeps;
  /** For each node, how often its copy has hung, and until when the copy is excluded. */
  readonly #hangs = new Map<string, { readonly count: number; readonly untilMs: number }>();
  #waits = new Map<number, Waits>();
  #last: {
    readonly atMs: number;
    readonly completed: number;
    readonly command?: string | undefined;
  };
  /**
   * How long I/O has been stalled, and the state of the probe of the local disk. Undefined while
   * requests complete.
   */
  #stall: { ms: number; ownDisk?: 'asked' | 'works' } | undefined;

  constructor(deps: MonitorDeps, session: Session) {
    this.#deps = deps;
    this.session = session;
    this.#last = { atMs: deps.clock.monotonicMs(), completed: 0 };
  }

  /** Resolves with the time until the next check. `isBusy`: a step may be waiting for a link. */
  async check(isBusy: boolean): Promise<number> {
    const { session } = this;
    const { api } = this.#deps;
    const volume = api.cached();
    if (volume?.status?.primary?.key !== session.key) {
      await this.#killIfSuperseded();
      return IDLE_CHECK_MS;
    }
    await this.#releaseEnded();
    if (session.failed !== undefined) {
      // The file system has seen the error too, and only mounting it again clears that.
      if (await this.recordFailure(volume)) await session.daemon.kill();
      return BUSY_CHECK_MS;
    }
    if (session.device.block.isCutOff() && session.phase === 'started') {
      // The requests that were in flight fail only when the daemon has ended.
      this.#deps.log.warn({ device: session.device.path }, 'the device has lost its connection');
      await session.daemon.kill();
      return BUSY_CHECK_MS;
    }
    const { elapsedMs, isActive } = this.#measure();
    const others = volume.status.copies.filter(({ node }) => node !== api.node);
    const hangs = this.#stall?.ownDisk === 'asked' && this.#stall.ms > OWN_HUNG_MS_MAX;
    if (hangs && others.some(({ state }) => state === 'InSync')) session.noteFailure('own');
    this.#waits = new Map(others.map(({ link }) => [link, this.#waitsOf(link)]));
    // A hang cannot be attributed to a particular link, so try dropping out-of-date copies first.
    for (const copy of others.toSorted((a, b) => b.state.localeCompare(a.state))) {
      const reason = this.#whyDrop(copy, elapsedMs, isBusy);
      // The death of the session's own daemon breaks every link, which is no fault of the other
      // copies.
      if (reason !== undefined && session.phase !== 'dead') await this.#drop(copy, reason);
    }
    return isActive || isBusy ? BUSY_CHECK_MS : IDLE_CHECK_MS;
  }

  /** True while the copy on `node` is not to join again, because it keeps hanging. */
  isExcluded(node: string): boolean {
    return (this.#hangs.get(node)?.untilMs ?? 0) > this.#deps.clock.monotonicMs();
  }

  /**
   * Records in the status which disk has failed, if any. Resolves with false if `volume` was not
   * the newest version.
   */
  async recordFailure(volume: ReplicatedVolume | undefined): Promise<boolean> {
    const { api, log } = this.#deps;
    const { key, failed } = this.session;
    const isOwn = typeof failed === 'string';
    const copy = volume?.status?.copies.find(({ node, link }) =>
      isOwn ? node === api.node : link === failed,
    );
    if (copy === undefined || (isOwn && copy.failedAt)) return true;
    const kind =
      failed === 'file-system' && volume?.status?.generations ? 'fail-file-system' : 'fail';
    const outcome = await api.write(volume, { kind, key, link: copy.link });
    if (outcome === 'written')
      log.error({ copy: copy.node, failed }, 'a disk of the volume has failed');
    return outcome !== 'conflict';
  }

  #measure(): { readonly elapsedMs: number; readonly isActive: boolean } {
    const { device, daemon, image } = this.session;
    device.block.watchFlushes();
    const { inFlight, completed } = device.activity();
    const [last, command] = [this.#last, daemon.waitingFor];
    this.#last = { atMs: this.#deps.clock.monotonicMs(), completed, command };
    // Cap the elapsed time: a period in which this process did not run must not count against the
    // other copies.
    const elapsedMs = Math.min(this.#last.atMs - last.atMs, 2 * BUSY_CHECK_MS);
    const hasMoved = completed !== last.completed;
    if ((inFlight > 0 && !hasMoved) || (command !== undefined && command === last.command)) {
      const stall = this.#stall ?? { ms: 0 };
      this.#stall = stall;
      stall.ms += elapsedMs;
      if (stall.ms > HUNG_MS_MAX / 2 && stall.ownDisk === undefined) {
        stall.ownDisk = 'asked';
        const script =
          'dd if="$1" of=/dev/null bs=4096 count=1 iflag=direct; file_call fdatasync "$1"';
        const works = () => Object.assign(stall, { ownDisk: 'works' });
        runScript('flush', script, [image]).then(works, () => {});
      }
    } else {
      this.#stall = undefined;
    }
    return { elapsedMs, isActive: hasMoved || this.#stall !== undefined };
  }

  #whyDrop(copy: Copy, elapsedMs: number, isBusy: boolean): string | undefined {
    const { api } = this.#deps;
    const { links } = this.session;
    const peer = links.peers().find(({ link }) => link === copy.link);
    if (peer === undefined && copy.state !== 'InSync') return undefined;
    const waits = this.#waitsOf(copy.link);
    const isPeerUp = api.isHostUp(copy.node);
    waits.unconnectedMs = links.isEstablished(copy.link) ? 0 : waits.unconnectedMs + elapsedMs;
    if (peer && (this.#stall || isBusy || !isPeerUp)) {
      waits.silentMs += elapsedMs;
      void answers(peer.receiver).then((hasAnswered) => {
        if (hasAnswered) waits.silentMs = 0;
      });
    } else {
      waits.silentMs = 0;
    }
    return decideDrop({
      ...waits,
      isBroken: links.isBroken(copy.link),
      hungMs: this.#stall?.ownDisk === 'works' ? this.#stall.ms : 0,
      isPeerUp,
      isSelfUp: waits.silentMs === 0 || api.isHostUp(api.node),
    });
  }

  #waitsOf(link: number): Waits {
    return this.#waits.get(link) ?? { silentMs: 0, unconnectedMs: 0 };
  }

  async #drop({ link, node }: Copy, reason: string): Promise<void> {
    const { api, log } = this.#deps;
    const change = { kind: 'drop', key: this.session.key, link, reason } as const;
    if ((await this.#withDropDeadline(api.write(api.cached(), change))) !== 'written') return;
    log.warn({ copy: node, reason }, 'marked a copy as out of date');
    if (reason === HUNG) {
      const count = (this.#hangs.get(node)?.count ?? 0) + 1;
      this.#hangs.set(node, { count, untilMs: this.#last.atMs + exclusionMs(count) });
    }
    await this.#releaseEnded();
  }

  async #releaseEnded(): Promise<void> {
    const { links, key } = this.session;
    for (const { link } of links.peers()) {
      if (!mayRelease(this.#deps.api.cached()?.status, key, link)) continue;
      await links.release(link);
      this.#stall = undefined;
    }
  }

  async #killIfSuperseded(): Promise<void> {
    const { api, log } = this.#deps;
    const { key, phase, daemon } = this.session;
    if (phase !== 'started') return;
    const { status } = (await api.read()) ?? {};
    if (status && (status.primary?.key === key || isInDoubt(status, api.cluster))) return;
    log.warn({ primary: status?.primary?.node }, 'this node may no longer write to the volume');
    await daemon.kill();
  }

  #withDropDeadline<T>(request: Promise<T>): Promise<T> {
    const { clock } = this.#deps;
    return withDeadline(() => request, { deadlineMs: REQUEST_MS, clock, what: 'dropping a copy' });
  }
}

/**
 * True if the receiver sends the NBD greeting. A successful connect would prove nothing, because
 * the kernel also accepts connections for a frozen process.
 */
export function answers({ address, port }: Receiver): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port, timeout: PROBE_MS }).unref();
    const end = (hasAnswered: boolean) => () => {
      socket.destroy();
      resolve(hasAnswered);
    };
    socket.on('data', end(true));
    for (const event of ['error', 'timeout', 'end']) socket.on(event, end(false));
  });
}
