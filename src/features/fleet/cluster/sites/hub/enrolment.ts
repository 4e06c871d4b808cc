/**
 * Creates the Site of a cluster that presents a token. When a Site is deleted, bars its name and
 * keys from all existing tokens.
 */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { TimeBudget } from '../../../../../lib/event-loop/time-budget.ts';
import { KeyedMutex } from '../../../../../lib/keyed-mutex.ts';
import {
  labelKeyProblems,
  labelValueProblems,
} from '../../../../../resources/common/names-validation.ts';
import type { Labels } from '../../../kinds/messages.ts';
import { SITES, type Site } from '../../../kinds/site.ts';
import { sitesOf } from '../../common/site-objects.ts';
import {
  type Joined,
  type JoinRequest,
  printable,
  type Refusal,
  refusal,
} from '../wire/protocol.ts';
import { changeIdentity, revocationOf, withRevoked } from './hub-identity.ts';
import { RefusalEvents } from './refusal-events.ts';
import { keysOf } from './site-keys.ts';
import { decideUse, findToken, hasSecret, saveToken, tokenIds, withBarred } from './tokens.ts';

/** Holds a deleted Site until no existing token admits it. */
const FINALIZER = 'skein.io/bar-tokens';

export class Enrolment {
  readonly #context: ControllerContext;
  readonly #tokens = new KeyedMutex();
  readonly #refusals: RefusalEvents;

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#refusals = new RefusalEvents(context, 'JoinRefused');
  }

  /**
   * Answers a join request. If a cluster with a genuine token is refused, an event is recorded at
   * the hub, since there may be nobody at the site to read the refusal.
   */
  async join(request: JoinRequest, key: string, signal: AbortSignal): Promise<Joined | Refusal> {
    const { site, id, secret } = request;
    const answer = await this.#enrol(request, key, signal);
    if (answer.kind === 'refused' && hasSecret(findToken(this.#context.client, id), secret)) {
      const what = `A cluster with the token ${id} was told: ${printable(answer.message)}`;
      const remedy = `If you expect that cluster, run "skein fleet accept ${site} --key ${key}" instead.`;
      this.#refusals.maybeRecord(site, key, `${what} ${remedy}`);
    }
    return answer;
  }

  /** The use is recorded before the Site is created, so no crash lets a token admit too many. */
  async #enrol(request: JoinRequest, key: string, signal: AbortSignal): Promise<Joined | Refusal> {
    const { client, clock, events } = this.#context;
    const { site: name, id } = request;
    const site = sitesOf(client).get({ name });
    if (site?.spec.key === key && !site.metadata.deletionTimestamp) {
      return { kind: 'joined', labels: site.metadata.labels ?? {} };
    }
    const release = await this.#tokens.take(id, signal);
    let labels: Labels;
    try {
      const use = decideUse(findToken(client, id), { ...request, key }, clock.nowMs());
      if (use.kind === 'refused') return use;
      if (site !== undefined) {
        const remedy = `choose another name, or run "skein fleet revoke ${name}" at the hub and get a new token.`;
        return refusal('NameTaken', `Another cluster has joined as ${name}; ${remedy}`);
      }
      labels = use.record.labels ?? request.labels;
      const problem = labelProblem(labels);
      if (problem !== undefined) return refusal('LabelsRefused', problem);
      await saveToken(client, use.record);
    } finally {
      release();
    }
    const created = await client.create(SITES.name, newSite(name, key, labels));
    events.event(created, 'Normal', 'Joined', `The site has joined with the token ${id}.`);
    return { kind: 'joined', labels };
  }

  /**
   * Adds the finalizer to a Site that a user has created. For a deleted Site, bars it from all
   * tokens, records the revocation, and removes the finalizer.
   */
  async reconcileFinalizer(site: Site): Promise<void> {
    const { metadata } = site;
    const { name, resourceVersion, finalizers: before = [] } = metadata;
    const isDeleted = metadata.deletionTimestamp !== undefined;
    if (before.includes(FINALIZER) !== isDeleted) return;
    if (isDeleted) {
      for (const key of keysOf(site)) await this.#bar(name, key);
      await changeIdentity(this.#context.client, withRevoked([revocationOf({ metadata })]));
    }
    const finalizers = isDeleted
      ? before.filter((one) => one !== FINALIZER)
      : [...before, FINALIZER];
    const body = { metadata: { resourceVersion, finalizers } };
    await this.#context.client.patch(SITES.name, { name }, { type: 'merge', body });
  }

  async #bar(site: string, key: string): Promise<void> {
    const { client, clock, signal } = this.#context;
    const budget = TimeBudget.shared(clock, 'reconcilers');
    for (const id of tokenIds(client)) {
      while (budget.isSpent) await budget.yieldNow();
      const release = await this.#tokens.take(id, signal);
      try {
        const record = findToken(client, id);
        const barred = record && withBarred(record, site, key);
        if (barred) await saveToken(client, barred);
      } finally {
        release();
      }
    }
  }
}

export function newSite(name: string, key: string, labels: Labels): Site {
  const metadata = { name, labels, finalizers: [FINALIZER] };
  return { apiVersion: 'skein.io/v1', kind: 'Site', metadata, spec: { key } };
}

/** Describes the first label that the API would refuse. */
export function labelProblem(labels: Labels): string | undefined {
  for (const [name, value] of Object.entries(labels)) {
    const [problem] = [...labelKeyProblems(name), ...labelValueProblems(value)];
    if (problem !== undefined)
      return `The label ${JSON.stringify(`${name}=${value}`)} is invalid: ${problem}`;
  }
  return undefined;
}
