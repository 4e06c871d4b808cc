/** Sends one receiver its unsent alerts, the repeats that Alertmanager needs, and the heartbeat. */

import type { ControllerDeps } from '../../../../agents/cluster/common/controller.ts';
import type { Findings } from '../../../extension/host.ts';
import { backoffMs } from '../../../lib/backoff.ts';
import { runYielding } from '../../../lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import type { Alert, AlertReceiver, TrackedAlert } from '../kinds/alert-receiver.ts';
import { heartbeatAlert } from './alert-of.ts';
import { type Endpoint, type Endpoints, endpointsOf, type Failure, post } from './endpoint.ts';
import { Ledger, type Moment } from './ledger.ts';
import { postableAlert, webhookMessage } from './payloads.ts';

export type NotifierContext = ControllerDeps & { readonly signal: AbortSignal };

export type NotifierOptions = {
  /** The state to continue from. */
  readonly alerts: readonly TrackedAlert[];
  readonly hasHeartbeat: boolean;
  /** How long Alertmanager keeps an alert that is not repeated. */
  readonly lifetimeMs: number;
  /** Called for each start and end that the receiver has accepted. Default: nothing. */
  readonly onSent?: (alert: Alert) => void;
};

/**
 * The most requests to a webhook in one round. The status is saved after each round, so this is
 * also the most messages that a new leader sends twice.
 */
const MESSAGES_MAX = 100;
/** Limits a round, so that a slow webhook cannot delay the heartbeat or a more severe alert. */
const ROUND_MS_MAX = 10_000;
/**
 * The most alerts in one request to Alertmanager. A proxy in front of it often allows only 1 MB.
 */
const BATCH_MAX = 200;
/** Smaller clock differences are ignored: the Date header has whole seconds, and arrives late. */
const OFFSET_TOLERANCE_MS = 5_000;
const REPEAT_MS = 60_000;
/**
 * The least time between sending a late start and its end. Alertmanager notifies nobody of an alert
 * that ends within its `group_interval`, by default 5 minutes.
 */
const LINGER_MS = 360_000;
const MISSED_HEARTBEATS_MAX = 3;
const BACKOFF = { initialMs: 1000, maxMs: 60_000 };

/** Calls must not overlap. */
export class Notifier {
  /** The outcome of the last request; undefined before the first call of `deliver`. */
  outcome: Failure | 'delivered' | 'untried' | undefined;
  readonly #context: NotifierContext;
  readonly #options: NotifierOptions;
  readonly #ledger: Ledger;
  readonly #startedAt: string;
  #settings = '';
  #failures = 0;
  /** By how much Alertmanager's clock is ahead of this one. */
  #offsetMs = 0;
  /**
   * Wall time minus monotonic time when `#offsetMs` was measured, to detect a jump of the clock.
   */
  #epochMs = Infinity;
  /** When the next retry, repeat and heartbeat are due, in monotonic time. */
  #dueMs = { retry: 0, repeat: 0, heartbeat: 0 };

  constructor(context: NotifierContext, options: NotifierOptions) {
    this.#context = context;
    this.#options = options;
    this.#ledger = new Ledger(options.alerts, this.#now());
    this.#startedAt = isoSeconds(context.clock.nowMs());
  }

  get alerts(): readonly TrackedAlert[] {
    return this.#ledger.alerts;
  }

  observe({ spec }: AlertReceiver, findings: Findings): Promise<void> {
    return runYielding(this.#ledger.observe(findings, spec, this.#now()), this.#context.clock);
  }

  /**
   * Sends what is due. The heartbeat is sent last, and only if the alerts were accepted, so a
   * heartbeat shows that alerts are being delivered.
   */
  async deliver(receiver: AlertReceiver): Promise<void> {
    const { client, clock, random } = this.#context;
    const endpoints = endpointsOf(receiver.spec, client);
    const settings = JSON.stringify([receiver.spec, endpoints]);
    if (settings !== this.#settings) {
      this.#settings = settings;
      this.#epochMs = Infinity;
      this.#dueMs = { retry: 0, repeat: 0, heartbeat: 0 };
      this.outcome = 'reason' in endpoints ? endpoints : 'untried';
    }
    if ('reason' in endpoints || clock.monotonicMs() < this.#dueMs.retry) return;
    const isDelivered = await (receiver.spec.type === 'Webhook'
      ? this.#toWebhook(receiver, endpoints)
      : this.#toAlertmanager(endpoints));
    if (isDelivered && (await this.#sendHeartbeat(receiver, endpoints))) this.#failures = 0;
    else this.#dueMs.retry = clock.monotonicMs() + backoffMs(this.#failures++, BACKOFF, random);
  }

  async #toWebhook({ metadata }: AlertReceiver, { alerts }: Endpoints): Promise<boolean> {
    const begun = this.#now();
    for (const alert of this.#ledger.unsent(begun, 0).slice(0, MESSAGES_MAX)) {
      if (this.#now().monotonicMs - begun.monotonicMs > ROUND_MS_MAX) break;
      if (!(await this.#post(alerts, webhookMessage(metadata.name, alert)))) {
        if (typeof this.outcome === 'object' && this.outcome.reason === 'Refused')
          this.#ledger.postpone(alert, this.#now());
        return false;
      }
      this.#acknowledge(alert);
    }
    return true;
  }

  async #toAlertmanager({ alerts }: Endpoints): Promise<boolean> {
    const now = this.#now();
    const postAll = async (all: Alert[], { areUnsent = false } = {}) => {
      while (all.length > 0) {
        const batch = all.splice(0, BATCH_MAX);
        if (!(await this.#postAlerts(alerts, batch, this.#options.lifetimeMs))) return false;
        if (areUnsent) for (const alert of batch) this.#acknowledge(alert);
      }
      return true;
    };
    if (!(await postAll(this.#ledger.unsent(now, LINGER_MS), { areUnsent: true }))) return false;
    if (now.monotonicMs < this.#dueMs.repeat) return true;
    if (!(await postAll(this.#ledger.firing()))) return false;
    this.#dueMs.repeat = now.monotonicMs + REPEAT_MS;
    return true;
  }

  async #sendHeartbeat({ metadata, spec }: AlertReceiver, { alerts, heartbeat }: Endpoints) {
    const now = this.#now();
    const intervalMs = this.#options.hasHeartbeat ? spec.heartbeatSeconds * 1000 : 0;
    if (intervalMs === 0 || now.monotonicMs < this.#dueMs.heartbeat) return true;
    const alert = { ...heartbeatAlert(spec), startsAt: this.#startedAt };
    const isAccepted = await (heartbeat || spec.type === 'Webhook'
      ? this.#post(heartbeat ?? alerts, webhookMessage(metadata.name, alert))
      : this.#postAlerts(alerts, [alert], intervalMs * MISSED_HEARTBEATS_MAX));
    if (!isAccepted) return false;
    this.#dueMs.heartbeat = now.monotonicMs + intervalMs;
    return true;
  }

  /**
   * Posts alerts to Alertmanager, with times converted to its clock.
   *
   * At first, and after the local clock has jumped, an empty list is posted to learn Alertmanager's
   * time. Alertmanager never shortens the life of a firing alert, so a single heartbeat dated in
   * the future would keep firing after the site has died.
   */
  async #postAlerts(
    endpoint: Endpoint,
    alerts: readonly Alert[],
    lifetimeMs: number,
  ): Promise<boolean> {
    const send = async (some: readonly Alert[]) => {
      const clocks = { wallMs: this.#now().wallMs, offsetMs: this.#offsetMs };
      const accepted = await this.#post(
        endpoint,
        some.map((alert) => postableAlert(alert, lifetimeMs, clocks)),
      );
      if (accepted === undefined) return false;
      const now = this.#now();
      const offsetMs = accepted.dateMs - now.wallMs;
      if (Math.abs(offsetMs - this.#offsetMs) > OFFSET_TOLERANCE_MS) this.#offsetMs = offsetMs;
      this.#epochMs = now.wallMs - now.monotonicMs;
      return true;
    };
    const { wallMs, monotonicMs } = this.#now();
    const hasStepped = Math.abs(wallMs - monotonicMs - this.#epochMs) > OFFSET_TOLERANCE_MS;
    return (!hasStepped || (await send([]))) && send(alerts);
  }

  /** Resolves with undefined unless the request is accepted. */
  async #post(endpoint: Endpoint, body: object) {
    const answer = await post(endpoint, body, this.#context);
    this.outcome = 'reason' in answer ? answer : 'delivered';
    return 'reason' in answer ? undefined : answer;
  }

  #acknowledge(alert: Alert): void {
    this.#ledger.acknowledge(alert, this.#now());
    this.#options.onSent?.(alert);
  }

  #now(): Moment {
    const { clock } = this.#context;
    return { wallMs: clock.nowMs(), monotonicMs: clock.monotonicMs() };
  }
}
