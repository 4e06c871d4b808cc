/** Checks and times the site's reaction to one broken machine, while the machine stays broken. */

import { setTimeout as sleep } from 'node:timers/promises';
import {
  changedConditions,
  mentionsIn,
  misjudgementsIn,
  type Node,
  type Suspects,
} from './blame.ts';
import type { Api } from './books.ts';
import { type Check, type Look, messageOf, type Observer, Violation } from './observer.ts';
import { isReady, type Pod } from './pods.ts';
import type { Terminal } from './terminal.ts';

/** Milliseconds from the fault to each reaction. A reaction that was not seen is missing. */
export type Times = {
  /** Until the last failed write was followed by a write that succeeded; 0 if none failed. */
  shop?: number;
  pods?: number;
  named?: number;
  watches?: number;
  /** From the end of the fault until no command names the machine any more. */
  returned?: number;
};

export type ReactionComponents = {
  readonly observer: Observer;
  readonly terminal: Terminal;
  /** The API at the healthy replicas. */
  readonly api: Api;
};

export type ReactionOptions = Suspects & {
  /** The books whose only copy is on the culprit. */
  readonly lostBooks: readonly string[];
  /** The image of the new pods, which every node must have. */
  readonly image: string;
};

/** The Deployment that is created right after the fault, in the namespace `default`. */
export const NEW_DEPLOYMENT = 'newcomer';
export const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';

/** Below the five minutes after which pods leave a lost node anyway. */
const REACTION_MS_MAX = 120_000;
/** A node that has failed several times waits longer before it returns. */
const RETURN_MS_MAX = 600_000;
const POLL_MS = 500;
/** The commands cost about a second of processor time, which the site needs. */
const COMMAND_POLL_MS = 2_000;
/** One for each node, so that a scheduler that overlooks the fault sends one to the culprit. */
const NEW_PODS = 3;
const NODES = '/api/v1/nodes';

export class Reaction {
  readonly times: Times = {};
  readonly #site: ReactionComponents;
  readonly #options: ReactionOptions;
  #nodesBefore: readonly Node[] = [];
  #faultMs = 0;

  constructor(site: ReactionComponents, options: ReactionOptions) {
    this.#site = site;
    this.#options = options;
  }

  /** Notes the healthy nodes' conditions, and runs `inject`. The times count from its end. */
  async begin(inject: () => Promise<unknown>): Promise<void> {
    const { culprit } = this.#options;
    const nodes = await this.#site.api.list<Node>(NODES);
    this.#nodesBefore = nodes.filter(({ metadata }) => metadata.name !== culprit);
    this.#site.terminal.avoid(culprit);
    await inject();
    this.#faultMs = performance.now();
  }

  /**
   * Resolves once the site has reacted, and the fault has lasted `holdMs`. The shop and the verdict
   * are checked at the end, since a reaction may itself interrupt the shop. `deafWatches` describes
   * the watches from before the fault that have neither ended nor received the new Deployment.
   */
  async endure(holdMs: number, deafWatches?: Look): Promise<void> {
    const { observer, api } = this.#site;
    const verdict = () => this.#misjudgements();
    const early = await Promise.all([
      this.#time('pods', this.#missingPods()),
      this.#time('named', verdict, COMMAND_POLL_MS),
      deafWatches ? this.#time('watches', deafWatches) : [],
      sleep(holdMs, []),
    ]);
    const [pods, named, watches] = early;
    const { lostBooks } = this.#options;
    const untilMs = Math.max(this.#faultMs + REACTION_MS_MAX, performance.now() + holdMs);
    const mute = await lastFindings(observer.muteFromNow(lostBooks), untilMs);
    if (mute.length === 0) this.times.shop = observer.outageSince(this.#faultMs, lostBooks);
    const stillNamed =
      named.length > 0 ? named : await lastFindings(verdict, untilMs, COMMAND_POLL_MS);
    const impaired = await api.list<Node>(NODES).then(
      (nodes) => changedConditions([this.#nodesBefore, nodes], ['Impaired']),
      (error: unknown) => [`the Nodes cannot be listed: ${messageOf(error)}`],
    );
    const unserved = [...mute, ...pods, ...watches];
    expectNone(unserved.length > 0 ? 'back' : 'told', [...unserved, ...stillNamed, ...impaired]);
  }

  /** Call it when the fault has ended. Resolves when no replica names the machine any more. */
  async awaitReturn(): Promise<void> {
    const { terminal } = this.#site;
    const healedMs = performance.now();
    terminal.avoid(undefined);
    const mentions = async () =>
      (await terminal.views()).flatMap((view) => mentionsIn(view, this.#options.culprit));
    expectNone('back', await lastFindings(mentions, healedMs + RETURN_MS_MAX, COMMAND_POLL_MS));
    this.times.returned = performance.now() - healedMs;
  }

  async #time(what: keyof Times, look: Look, pollMs = POLL_MS): Promise<string[]> {
    const findings = await lastFindings(look, this.#faultMs + REACTION_MS_MAX, pollMs);
    if (findings.length === 0) this.times[what] = performance.now() - this.#faultMs;
    return findings;
  }

  async #misjudgements(): Promise<string[]> {
    const views = await this.#site.terminal.views();
    if (views.length === 0) return ['no healthy replica runs'];
    return views.flatMap((view) => misjudgementsIn(view, this.#options));
  }

  #missingPods(): Look {
    const { api } = this.#site;
    let isCreated = false;
    return async () => {
      if (!isCreated) await api.ensure(DEPLOYMENTS, newDeployment(this.#options.image));
      isCreated = true;
      const pods = await api.list<Pod>('/api/v1/namespaces/default/pods');
      const waiting = pods.filter((pod) => !isReady(pod));
      const ready = pods.length - waiting.length;
      if (ready >= NEW_PODS) return [];
      const places = waiting.map(({ spec }) => spec.nodeName ?? 'no node').join(', ');
      return [`${ready} of ${NEW_PODS} new pods are ready; the others wait on: ${places}`];
    };
  }
}

function newDeployment(image: string): object {
  const labels = { app: NEW_DEPLOYMENT };
  const spread = { topologyKey: 'kubernetes.io/hostname', maxSkew: 1 };
  const spec = {
    topologySpreadConstraints: [
      { ...spread, whenUnsatisfiable: 'ScheduleAnyway', labelSelector: { matchLabels: labels } },
    ],
    containers: [{ name: 'web', image }],
  };
  return {
    metadata: { name: NEW_DEPLOYMENT },
    spec: {
      replicas: NEW_PODS,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
    },
  };
}

/** Looks until there is no finding, or until `performance.now()` passes `untilMs`. */
async function lastFindings(look: Look, untilMs: number, pollMs = POLL_MS): Promise<string[]> {
  for (;;) {
    const findings = await look().catch((error: unknown) => [messageOf(error)]);
    if (findings.length === 0 || performance.now() > untilMs) return findings;
    await sleep(pollMs);
  }
}

function expectNone(check: Check, findings: readonly string[]): void {
  if (findings.length > 0) throw new Violation(check, findings);
}
