/** Knows which words of a chart are secret, so that its messages can be redacted. */

import { hash } from 'node:crypto';
import { textsOfArchive } from '../../../extension/releases/chart-archive.ts';
import { type Redactor, redactorOf } from '../../../extension/secrecy/redactor.ts';
import { secretValuesOf } from '../../../extension/secrecy/secret-words.ts';
import type { Clock } from '../../../lib/clock.ts';
import { runYielding } from '../../../lib/event-loop/time-budget.ts';
import type { Desired } from './desired.ts';
import { errorText, givenSecretsOf } from './helm/error-text.ts';
import type { History, ReleaseRevision } from './history.ts';

type Subject = {
  readonly desired: Desired;
  readonly history: History;
  readonly revisions: readonly ReleaseRevision[];
};

export const VALUES_FILE = /(^|\/)values\.yaml$/;

/** The words are collected only when a message needs them, and kept until the chart changes. */
export class ChartSecrets {
  readonly #clock: Clock;
  #subject: Subject | undefined;
  #known: { readonly id: string; readonly redact: Redactor } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Names the chart that later calls are about. */
  follow(subject: Subject): void {
    this.#subject = subject;
  }

  /** Returns one line for a condition or an event, from a text of helm or of the API. */
  async errorText(text: string): Promise<string> {
    const subject = this.#subject;
    return subject ? errorText(text, subject.desired, await this.#redactor(subject)) : text;
  }

  /**
   * Redacts a message of the form `Kind name: why`. The name stays: its object exists, so the name
   * is no secret any more.
   */
  async objectText(message: string): Promise<string> {
    if (this.#subject === undefined) return message;
    const at = message.indexOf(': ') + 1;
    return message.slice(0, at) + (await this.#redactor(this.#subject))(message.slice(at));
  }

  async #redactor(subject: Subject): Promise<Redactor> {
    const { desired, revisions } = subject;
    const deployed = revisions.findLast(({ status }) => status === 'deployed');
    const id = hash('sha256', JSON.stringify([desired.inputs, desired.values, desired.secrecy]));
    const known = `${id} ${deployed?.revision}`;
    if (this.#known?.id !== known)
      this.#known = { id: known, redact: redactorOf(await this.#wordsOf(subject, deployed)) };
    return this.#known.redact;
  }

  async #wordsOf(subject: Subject, deployed: ReleaseRevision | undefined): Promise<string[]> {
    const { desired, history } = subject;
    const { source, secrecy, values } = desired;
    const texts = [givenSecretsOf(desired)];
    const shown = [desired.name, desired.namespace];
    if (secrecy.isArchiveSecret && source.kind === 'content')
      for (const [path, text] of (await textsOfArchive(source.base64)) ?? []) {
        shown.push(path);
        if (VALUES_FILE.test(path)) texts.push(text);
        if (path.endsWith('/Chart.yaml')) shown.push(/\bname: *(\S*)/.exec(text)?.[1] ?? '');
      }
    const wordsOf = (yaml: string, known: readonly string[]) =>
      runYielding(secretValuesOf(yaml, known.join('\n')), this.#clock);
    const words = [...secrecy.words, ...(await wordsOf(texts.join('\n'), shown))];
    const hasSecrets = secrecy.isArchiveSecret || values.some(({ isSecret }) => isSecret);
    if (!hasSecrets || deployed === undefined || deployed.digest === desired.digest) return words;
    // An upgrade or a rollback may also quote the values that the release has had so far.
    const record = await history.record(deployed.revision).catch(() => undefined);
    const former = [record?.config, secrecy.isArchiveSecret && record?.chart?.values];
    const open = values.filter(({ isSecret }) => !isSecret).map(({ text }) => text);
    return [...words, ...(await wordsOf(JSON.stringify(former), [...shown, ...open]))];
  }
}
