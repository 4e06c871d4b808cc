/** The planner and its roster, with sites that are a few fields each. One tick is ten seconds. */

import { decideRequest } from '../../../../../src/features/fleet/cluster/rollout/decide-request.ts';
import {
  decideWave,
  type WaveDecision,
} from '../../../../../src/features/fleet/cluster/rollout/decide-wave.ts';
import {
  decideWithdrawal,
  type WithdrawalDecision,
} from '../../../../../src/features/fleet/cluster/rollout/decide-withdrawal.ts';
import {
  type Revision,
  revisionOf,
} from '../../../../../src/features/fleet/cluster/rollout/plan.ts';
import { Roster } from '../../../../../src/features/fleet/cluster/rollout/roster.ts';
import { nextRound } from '../../../../../src/features/fleet/cluster/rollout/sequence.ts';
import {
  DEFAULT_POLICY,
  type RevisionSettings,
  type RolloutPolicy,
  type RolloutState,
} from '../../../../../src/features/fleet/kinds/bundle.ts';
import type {
  BundleAssignment,
  BundleReport,
  RevisionAssignment,
} from '../../../../../src/features/fleet/kinds/bundle-sections.ts';
import type { Labels } from '../../../../../src/features/fleet/kinds/messages.ts';
import { atOnce } from '../../../../../src/lib/event-loop/time-budget.ts';

export type ModelSite = {
  readonly name: string;
  labels: Labels;
  labelChanges: number;
  relabelledAt?: number;
  /** `mute` is connected, but does nothing. */
  mode: 'up' | 'offline' | 'held' | 'closed' | 'mute';
  /** Replaces fields of its report once it has applied a revision. */
  result?: Partial<BundleReport>;
  told?: BundleAssignment | undefined;
  stored?: BundleAssignment;
  runs?: string | undefined;
  /** As the hub has it. */
  report?: BundleReport | undefined;
};

const POSTPONED = {
  held: { state: 'Held', reason: 'Held' },
  closed: { state: 'Waiting', reason: 'OutsideWindow' },
} as const;

/** A revision whose name begins with `bad` fails, and one with `cuts` takes the site offline. */
export class Model {
  readonly sites: ModelSite[] = [];
  policy: RolloutPolicy;
  state: RolloutState | undefined;
  decision: WaveDecision | undefined;
  removal: WithdrawalDecision | undefined;
  confirmations: readonly string[] = [];
  generation = 0;
  isPaused = false;
  assignments = 0;
  roster: Roster;
  readonly #revisions = new Map<string, Revision>();
  readonly #byName = new Map<string, ModelSite>();
  readonly #reached = new Map<string, Set<string>>();
  #nowMs = 0;

  constructor(sites: number, policy: Partial<RolloutPolicy> = {}) {
    this.policy = { ...DEFAULT_POLICY, soakSeconds: 20, deadlineSeconds: 60, ...policy };
    while (this.sites.length < sites) this.join();
    this.roster = this.changeLeader();
  }

  join(): ModelSite {
    const name = `s${String(this.sites.length).padStart(4, '0')}`;
    const site: ModelSite = { name, labels: {}, labelChanges: 0, mode: 'up' };
    this.sites.push(site);
    this.#byName.set(name, site);
    return site;
  }

  /** Changes the sites from one index up to another. */
  set(from: number, to: number, change: Partial<ModelSite>): void {
    for (const site of this.sites.slice(from, to)) {
      Object.assign(site, change);
      if (change.labels) {
        site.labelChanges++;
        site.relabelledAt = this.#nowMs / 1000;
      }
      this.#observe(site);
    }
  }

  /** The sites that have ever applied it. */
  reached(revision: string): string[] {
    return [...(this.#reached.get(revision) ?? [])];
  }

  running(revision: string): number {
    return this.sites.filter(({ runs }) => runs === revision).length;
  }

  apply(
    name: string,
    {
      digest = name,
      selector = '',
      ...settings
    }: RevisionSettings & { digest?: string; selector?: string } = {},
  ): this {
    // The content of an overlay is named by its namespace.
    const variants = new Map(
      settings.overlays?.flatMap(({ name: overlay, content }) =>
        content
          ? [
              [
                overlay,
                { digest: `${content.namespace}`, artifacts: {}, releaseName: content.releaseName },
              ] as const,
            ]
          : [],
      ),
    );
    this.#revisions.set(name, revisionOf({ name, settings }, { digest, artifacts: {} }, variants));
    this.generation++;
    this.state = decideRequest(this.state, {
      request: { revision: name, attempt: 0, selector },
      round: nextRound(this.state?.round ?? 0, this.roster.reportedRounds('shop'), this.#nowMs),
      standings: this.roster.standings('shop'),
    });
    this.decision = undefined;
    this.#follow();
    return this;
  }

  changeLeader(): Roster {
    this.decision = undefined;
    this.roster = new Roster({
      clock: { monotonicMs: () => this.#nowMs },
      revision: (name) => this.#revisions.get(name),
      assign: (name, [told]) => {
        this.assignments++;
        Object.assign(this.#byName.get(name) ?? {}, { told });
      },
      onChange: () => {},
    });
    for (const site of this.sites) {
      site.told = undefined;
      this.#observe(site);
    }
    this.#follow();
    atOnce(this.roster.open());
    return this.roster;
  }

  tick(count = 50): this {
    for (let done = 0; done < count; done++) {
      this.#nowMs += 10_000;
      for (const site of this.sites) this.#act(site);
      const input = {
        nowMs: this.#nowMs,
        monotonicMs: this.#nowMs,
        policy: this.policy,
        isPaused: this.isPaused,
        standings: this.roster.standings('shop'),
        soakSinceMs: this.decision?.soakSinceMs,
      };
      this.decision = this.state && decideWave(this.state, input);
      this.removal = decideWithdrawal(this.removal?.withdrawal, {
        ...input,
        confirmations: this.confirmations,
        generation: this.generation,
        soakSinceMs: this.removal?.soakSinceMs,
      });
      this.state = this.decision?.state;
      this.#follow();
    }
    return this;
  }

  #follow(): void {
    const removals = { withdrawal: this.removal?.withdrawal, confirmations: this.confirmations };
    if (this.state) atOnce(this.roster.follow('shop', { ...this.state, ...removals }, this.policy));
  }

  #observe({ name, labels, labelChanges, relabelledAt = 0, mode, report }: ModelSite): void {
    this.roster.setSite({
      name,
      labels,
      labelChanges,
      relabelledAt,
      reports: report ? [report] : [],
      link: mode === 'offline' ? 'down' : 'up',
    });
  }

  #act(site: ModelSite): void {
    const { told, mode } = site;
    if (mode !== 'offline' && mode !== 'mute') {
      if (told && told.sequence >= (site.stored?.sequence ?? 0)) site.stored = told;
      if (site.stored && 'revision' in site.stored) site.report = this.#run(site, site.stored);
      else if (site.report && mode !== 'up') site.report = { ...site.report, ...POSTPONED[mode] };
      else Object.assign(site, { runs: undefined, report: undefined });
    }
    this.#observe(site);
  }

  #run(site: ModelSite, { name, sequence, revision, staged }: RevisionAssignment): BundleReport {
    const report = (state: BundleReport['state'], reason: string = state): BundleReport => ({
      name,
      sequence,
      revision,
      state,
      reason,
      assignment: '',
      message: 'as it says',
      ...(site.runs && { applied: site.runs }),
      ...(staged && { staged }),
    });
    if (site.runs === revision)
      return { ...report(revision.startsWith('bad') ? 'Failed' : 'Ready'), ...site.result };
    if (site.mode === 'held') return report('Held');
    if (site.mode === 'closed') return report('Waiting', 'OutsideWindow');
    if (staged) return report('Waiting', 'Staged');
    site.runs = revision;
    this.#reached.set(revision, (this.#reached.get(revision) ?? new Set<string>()).add(site.name));
    if (revision.startsWith('cuts')) site.mode = 'offline';
    return report('Progressing');
  }
}
