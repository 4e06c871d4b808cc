/**
 * A node's side of liveness. It gives its report when asked, sends the leader a "doubt" when a
 * report that it gave is outdated, and checks suspects for the leader as an intermediary.
 */

import type { ReportedReadiness } from '../../../agents/cluster/index.ts';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer } from '../../actors/messages/message.ts';
import type { Evidence } from '../../contracts/node-health.ts';
import type { Mesh } from '../../mesh/types.ts';
import {
  CONFIRM_SUSPECT,
  LIVENESS_REPORT,
  parseReport,
  type Report,
  reportOf,
} from './protocol.ts';

export type OwnReportComponents = {
  readonly mesh: Pick<Mesh, 'request'>;
  readonly inbox: Inbox;
  /** Returns the node's own readiness problems. */
  readonly readiness: () => ReportedReadiness | 'starting' | undefined;
  /** Default: the node has no symptoms. */
  readonly evidence?: Pick<Evidence, 'symptoms'> | undefined;
  /** True while the leader is to count this node as lost. Default: never. */
  readonly isWithheld?: (() => boolean) | undefined;
  /**
   * Makes the leader ask for a report again. Rejects if the leader may not have received the
   * request.
   */
  readonly sendDoubt: () => Promise<unknown>;
  /**
   * Called whenever this node is asked for its report, which shows that the leader no longer needs
   * heartbeats.
   */
  readonly onAsked: () => void;
};

/** How long an intermediary waits for the suspect. */
const INTERMEDIARY_MS = 500;

/** Serves the report from its creation until `stop`. */
export class OwnReport {
  readonly #components: OwnReportComponents;
  /**
   * The reports given since the last doubt that reached the leader. The leader may hold any of
   * them.
   */
  readonly #given = new Set<string>();
  #doubting = false;
  #stopped = false;

  constructor(components: OwnReportComponents) {
    const { mesh, inbox } = components;
    this.#components = components;
    inbox.serve(LIVENESS_REPORT, () => this.give());
    inbox.serve(CONFIRM_SUSPECT, ({ peer }) =>
      askPeer(mesh, LIVENESS_REPORT, { peer, deadlineMs: INTERMEDIARY_MS }).then(
        (answer) => parseReport(answer) !== undefined,
        () => false,
      ),
    );
  }

  /** Returns the report for the leader or an intermediary; undefined while withheld and after `stop`. */
  give(): Report | undefined {
    const report = this.#current();
    this.#given.add(JSON.stringify(report ?? null));
    this.#components.onAsked();
    return report;
  }

  /** Sends a doubt if a report that was given is outdated. Call it regularly: that also retries. */
  async check(): Promise<void> {
    const current = JSON.stringify(this.#current() ?? null);
    const outdated = [...this.#given].filter((given) => given !== current);
    if (outdated.length === 0 || this.#doubting) return;
    this.#doubting = true;
    for (const given of outdated) this.#given.delete(given);
    try {
      await this.#components.sendDoubt();
    } catch {
      for (const given of outdated) this.#given.add(given);
    }
    this.#doubting = false;
  }

  /** From now on the leader gets no report, although the links may stay for a while. */
  stop(): void {
    this.#stopped = true;
    void this.check();
  }

  #current(): Report | undefined {
    const { readiness, evidence, isWithheld } = this.#components;
    return this.#stopped || isWithheld?.()
      ? undefined
      : reportOf(readiness(), evidence?.symptoms());
  }
}
