/** Sites without clusters: the real session and transport, and Bundles that are fetched but not applied. */

import { setTimeout as sleep } from 'node:timers/promises';
import { fetchContent } from '../../../src/features/fleet/cluster/common/revision-fetch.ts';
import { SiteSession } from '../../../src/features/fleet/cluster/sites/site/site-session.ts';
import type { FleetToken } from '../../../src/features/fleet/cluster/sites/wire/fleet-token.ts';
import { HUB_ADDRESSES } from '../../../src/features/fleet/cluster/sites/wire/protocol.ts';
import {
  assignmentId,
  BUNDLE_ASSIGNMENTS,
  BUNDLE_REPORTS,
  type BundleState,
} from '../../../src/features/fleet/kinds/bundle-sections.ts';
import { SERVICES_ASSIGNMENT } from '../../../src/features/fleet/kinds/services.ts';
import { SUMMARY_REPORT } from '../../../src/features/fleet/kinds/summary.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { systemClock as clock } from '../../../src/lib/clock.ts';
import { silentLogger as logger } from '../../../src/lib/logger.ts';
import { entropyRandom } from '../../../src/lib/random.ts';
import { VERSION } from '../../../src/lib/version.ts';
import { createFleetTransport } from '../../../src/mesh/fleet/transport.ts';

const JOINS_AT_ONCE = 50;
/** Longer than a session's pause between reports, so that the hub receives each state. */
const APPLY_MS = 1000;
const DEADLINE_MS = 300_000;
const SUMMARY = { versions: VERSION, nodes: '3/3', problemCount: 0, problems: [] };

export class SimulatedSites {
  /** Connections that sites have lost. */
  losses = 0;
  readonly #token: FleetToken;
  readonly #transport = createFleetTransport({ clock, logger }, { port: 0 });
  readonly #sites: { readonly session: SiteSession; readonly stop: AbortController }[] = [];

  constructor(token: FleetToken) {
    this.#token = token;
  }

  /** Joins further sites until there are `count`. */
  async growTo(count: number): Promise<void> {
    while (this.#sites.length < count) {
      await this.#add(`site-${this.#sites.length}`);
      if (this.#sites.length % JOINS_AT_ONCE === 0) await this.connected();
    }
    await this.connected();
  }

  /** Waits until all are connected. */
  async connected(): Promise<void> {
    const probe = async () => {
      const away = this.#sites.find(({ session }) => !session.context.isConnected());
      if (away !== undefined) throw new Error(JSON.stringify(away.session.state));
      return true;
    };
    await waitUntil('all sites to connect', probe, { deadlineMs: DEADLINE_MS });
  }

  stop(): void {
    for (const { stop } of this.#sites) stop.abort();
  }

  async #add(site: string): Promise<void> {
    const { hubKey, addresses, id, secret } = this.#token;
    const stop = new AbortController();
    const session = new SiteSession(
      { transport: this.#transport, clock, logger, random: entropyRandom(), signal: stop.signal },
      {
        site,
        hubKey,
        key: await this.#transport.createKey(),
        ratchet: { claim: {}, save: async () => {} },
        addresses: () => addresses,
        invitation: () => ({ id, secret, labels: { region: 'north' } }),
      },
    );
    const { context } = session;
    context.onConnection(() => {
      if (!context.isConnected()) this.losses++;
    });
    context.report(SUMMARY_REPORT, SUMMARY);
    context.onAssignment(HUB_ADDRESSES, async () => {});
    context.onAssignment(SERVICES_ASSIGNMENT, async () => {});
    followBundle(session, stop.signal);
    this.#sites.push({ session, stop });
    void session.run();
  }
}

/** Reports the states of a real site for one Bundle. */
function followBundle({ context }: SiteSession, signal: AbortSignal): void {
  let fetched: string | undefined;
  let applied: string | undefined;
  context.report(BUNDLE_REPORTS, []);
  context.onAssignment(BUNDLE_ASSIGNMENTS, async ([entry]) => {
    if (entry === undefined || 'removed' in entry) return;
    const { name, sequence, revision, digest, staged } = entry;
    const subject = {
      name,
      sequence,
      revision,
      assignment: assignmentId(entry),
      ...(staged && { staged }),
    };
    const report = (state: BundleState, reason: string = state) =>
      context.report(BUNDLE_REPORTS, [
        { ...subject, ...(applied && { applied }), state, reason, message: '' },
      ]);
    if (fetched !== digest) {
      report('Waiting', 'Fetching');
      await fetchContent(context, { bundle: name, digest, pieces: [] }, signal);
      fetched = digest;
    }
    if (applied !== revision) {
      if (staged) return report('Waiting', 'Staged');
      applied = revision;
      report('Progressing');
      await sleep(APPLY_MS);
    }
    report('Ready');
  });
}
