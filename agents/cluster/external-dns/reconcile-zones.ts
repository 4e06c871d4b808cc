/** Watches the sources and the Secret, and brings all zones up to date in one pass. */

import type { EventType } from '../../../src/client/events.ts';
import { formatKey } from '../../../src/client/keys.ts';
import { runReconciler } from '../../../src/client/reconciler.ts';
import type { ObjectKey, ReconcileResult } from '../../../src/client/types.ts';
import { sleep } from '../../../src/lib/async.ts';
import { hasCode, messageOf } from '../../../src/lib/errors.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { Secret } from '../../common/kinds.ts';
import { getIfPresent } from '../../common/writes.ts';
import type { ControllerContext } from '../common/controller.ts';
import { NameServer, type NameServerDeps } from '../common/rfc2136/name-server.ts';
import { parseSettings, type Settings } from './settings.ts';
import { collectClaims, type Problem } from './sources/claims.ts';
import { SourceInformers } from './sources/source-informers.ts';
import { ZoneKeeper } from './zone-keeper.ts';

export type ExternalDnsOptions = Pick<NameServerDeps, 'createSocket'> & {
  /** How often zones are read again, to undo changes that others made to our records. Default 60 s. */
  readonly repairMs?: number;
};

type Notice = Problem & { readonly type: EventType; readonly reason: string };

type Configured = {
  readonly secret: Secret;
  readonly settings: Settings;
  readonly keepers: ReadonlyMap<string, ZoneKeeper>;
};

const ALL = 'all';
const REPAIR_MS = 60_000;
/** The pause after a pass, in which further changes gather. */
const PAUSE_MS = 200;
const BACKOFF = { initialMs: 200, maxMs: 30_000 };
/** A lasting problem is reported again before its event expires. */
const REMIND_MS = 1_800_000;

/** Runs until the context's signal fires. */
export async function reconcileZones(
  context: ControllerContext,
  secretKey: ObjectKey,
  options: ExternalDnsOptions,
): Promise<void> {
  const sources = new SourceInformers(context.client, ALL);
  const publisher = new Publisher(context, sources, { ...options, secretKey });
  const isOurs = ({ key }: { key: ObjectKey }) => formatKey(key) === formatKey(secretKey);
  const reconciler = runReconciler({
    ...context,
    name: 'external-dns',
    concurrency: 1,
    backoff: BACKOFF,
    watches: [
      ...sources.watches,
      { kind: 'Secret', since: 'now', filter: isOurs, keys: () => [ALL] },
    ],
    async reconcile(_key, signal) {
      const result = await publisher.pass(signal);
      await sleep(PAUSE_MS, context.clock, signal);
      return result;
    },
  });
  reconciler.add(ALL);
  await reconciler.stopped;
}

class Publisher {
  readonly #context: ControllerContext;
  readonly #sources: SourceInformers;
  readonly #options: ExternalDnsOptions & { readonly secretKey: ObjectKey };
  #configured: Configured | undefined;
  /** The notices of the last pass, with the time of their event. */
  #reported = new Map<string, number>();

  constructor(
    context: ControllerContext,
    sources: SourceInformers,
    options: ExternalDnsOptions & { readonly secretKey: ObjectKey },
  ) {
    this.#context = context;
    this.#sources = sources;
    this.#options = options;
  }

  async pass(signal: AbortSignal): Promise<ReconcileResult> {
    const { client } = this.#context;
    // The leader's fence does not guard the DNS server, so begin with a linearizable read. It fails
    // on a leader that is cut off, and otherwise brings this node's informers up to date.
    const secret = await getIfPresent(client, 'Secret', this.#options.secretKey);
    if (!secret) {
      this.#configured = undefined;
      return { kind: 'done' };
    }
    const notices: Notice[] = [];
    if (secret.metadata.resourceVersion !== this.#configured?.secret.metadata.resourceVersion) {
      const { metadata } = await client.get('Namespace', { name: 'kube-system' });
      const settings = parseSettings(secret, `skein-${metadata.uid}`);
      this.#configured = 'problems' in settings ? undefined : this.#configure(secret, settings);
      for (const problem of 'problems' in settings ? settings.problems : [])
        notices.push(warning(secret, 'InvalidDNSSettings', problem));
    }
    const isDone = !this.#configured || (await this.#syncZones(this.#configured, notices, signal));
    this.#report(notices);
    if (!isDone) return { kind: 'retry', reason: 'a zone is not up to date' };
    return { kind: 'again', afterMs: this.#options.repairMs ?? REPAIR_MS };
  }

  #configure(secret: Secret, settings: Settings): Configured {
    const { createSocket, repairMs = REPAIR_MS } = this.#options;
    const server = new NameServer({ clock: this.#context.clock, createSocket }, settings.server);
    const keeperOf = (apex: string) =>
      new ZoneKeeper({ ...this.#context, server }, { apex, settings, repairMs });
    const keepers = new Map(settings.zones.map((apex) => [apex, keeperOf(apex)]));
    return { secret, settings, keepers };
  }

  /** False if a zone needs another attempt. */
  async #syncZones(configured: Configured, notices: Notice[], signal: AbortSignal) {
    const { secret, settings, keepers } = configured;
    const before = this.#sources.changes;
    const claims = await runYielding(
      collectClaims(this.#sources, settings.zones),
      this.#context.clock,
    );
    // Collecting yields to the event loop. A name that moved to another object meanwhile may have
    // been seen on neither object, so remove names only if no source has changed.
    const mayRemove = this.#sources.changes === before;
    const addProblems = (problems: readonly Problem[]) => {
      for (const { object, message } of problems)
        notices.push(warning(object, 'DNSProblem', message));
    };
    addProblems(claims.problems);
    let isDone = true;
    for (const [apex, keeper] of keepers) {
      try {
        const result = await keeper.sync(claims.zones.get(apex) ?? new Map(), {
          mayRemove,
          signal,
        });
        addProblems(result.problems);
        isDone &&= !result.isStale;
        const message = `Zone ${apex} is kept with the owner id ${settings.owner}`;
        if (result.refusal)
          notices.push(warning(secret, 'DNSZoneFailed', `Zone ${apex}: ${result.refusal}`));
        else notices.push({ object: secret, type: 'Normal', reason: 'DNSZoneReady', message });
      } catch (error) {
        if (!hasCode(error, 'config-invalid', 'peer-unreachable', 'deadline-exceeded')) throw error;
        notices.push(warning(secret, 'DNSZoneFailed', `Zone ${apex}: ${messageOf(error)}`));
        isDone = false;
      }
    }
    return isDone;
  }

  /** Records an event for each notice that the last pass did not have. */
  #report(notices: readonly Notice[]): void {
    const { clock, events, logger } = this.#context;
    const nowMs = clock.monotonicMs();
    const reported = new Map<string, number>();
    for (const { object, type, reason, message } of notices) {
      const key = `${object.metadata.uid} ${message}`;
      const atMs = this.#reported.get(key);
      const isDue = atMs === undefined || (type === 'Warning' && nowMs - atMs >= REMIND_MS);
      reported.set(key, isDue ? nowMs : atMs);
      if (!isDue) continue;
      events.event(object, type, reason, message);
      if (type === 'Warning' && object.kind === 'Secret') logger.warn({ reason }, message);
    }
    this.#reported = reported;
  }
}

function warning(object: KubeObject, reason: string, message: string): Notice {
  return { object, type: 'Warning', reason, message };
}
