/** A customer who never stops buying, and the five checks of what the site owes that customer. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Book } from './books.ts';
import { Ledger } from './ledger.ts';
import { SIGNS, SILENCE_MS_MAX, type Sign, type Signs, Silences } from './signs.ts';
import type { Terminal } from './terminal.ts';
import { baselineOf, leaksBetween, MEMORY, type Usage } from './usage.ts';

export type Check = 'kept' | 'back' | 'told' | 'restorable' | 'clean' | 'calm';

/** Resolves with its findings: none if all is as it should be. */
export type Look = () => Promise<string[]>;

export class Violation extends Error {
  readonly check: Check;

  constructor(check: Check, findings: readonly string[]) {
    super(`not ${check}: ${findings.join('\n  ')}`);
    this.check = check;
  }
}

export type ObserverComponents = {
  readonly books: readonly Book[];
  readonly terminal: Terminal;
  /** Describes what keeps the site's pods from being complete and at rest. */
  unrest(): Promise<string[]>;
  /** The status of the CronJob. */
  jobs(): Promise<Partial<Record<'lastScheduleTime' | 'lastSuccessfulTime', string | undefined>>>;
  /** Counts on each node. */
  usage(): Promise<Usage[]>;
  report(line: string): void;
};

/** How long a check waits for the site. It only ends a hang, so it allows for a busy machine. */
const PATIENCE_MS = 300_000;
/** The first two results of `usage` are those of the replicas. */
const REPLICAS = 2;
const WRITE_PAUSE_MS = 700;
/** Enough writes in a row to have met each web server. */
const STREAK = 4;
const REPORT_PERIOD_MS = 120_000;
const SAMPLE_MS = 15_000;
const PROGRESS_MS = 30_000;
const POLL_MS = 500;
const POLL_MS_MAX = 5_000;

export const messageOf = (error: unknown) =>
  error instanceof Error ? error.message : String(error);

export class Observer {
  readonly #site: ObserverComponents;
  readonly #ledgers: readonly Ledger[];
  readonly #stopped = new AbortController();
  readonly #untold = new Map<Sign, string>();
  #baseline: readonly Usage[] = [];

  /** Buys until `stop`. */
  constructor(site: ObserverComponents) {
    this.#site = site;
    this.#ledgers = site.books.map(({ name }) => new Ledger(name, performance.now()));
    for (const book of site.books) void this.#buy(book);
    void this.#watchOutages();
  }

  stop(): void {
    this.#stopped.abort();
  }

  /** Waits until all is well, and takes the usage that `clean` compares with. */
  async calibrate(): Promise<void> {
    await this.answers();
    await this.silent();
    await this.#expectNone('clean', PATIENCE_MS, async () => {
      this.#baseline = baselineOf(await this.#usageAtRest(), REPLICAS);
      return [];
    });
  }

  /** For nodes that now run another program. The baseline of all other resources stays. */
  async recalibrateMemory(): Promise<void> {
    const before = this.#baseline;
    await this.calibrate();
    this.#baseline = this.#baseline.map((now, at) => ({
      ...before[at],
      [MEMORY]: now[MEMORY] ?? 0,
    }));
  }

  /** Every book answers, without a person. */
  answers(): Promise<void> {
    return this.#expectNone('back', PATIENCE_MS, this.muteFromNow());
  }

  /** Every book answers: within `unaidedMs`, or after the one command that Skein names. */
  async back({ unaidedMs = PATIENCE_MS } = {}): Promise<void> {
    const findings = await this.#lastFindings(unaidedMs, this.muteFromNow());
    if (findings.length === 0) return;
    const command = await this.#site.terminal.followRemedy().catch((error: unknown) => {
      throw new Violation('back', [...findings, messageOf(error)]);
    });
    this.#site.report(`a person ran the command that Skein named: ${command}`);
    await this.answers();
  }

  /** Returns a look for the books, other than `except`, that have not answered since this call. */
  muteFromNow(except: readonly string[] = []): Look {
    const sinceMs = performance.now();
    return async () =>
      this.#ledgersBut(except)
        .filter((ledger) => !ledger.hasStreak(STREAK, sinceMs))
        .map(({ name, failure }) => `${name}: ${failure ?? 'some writes fail'}`);
  }

  /** Returns how long after `sinceMs` the books, other than `except`, last resumed answering. */
  outageSince(sinceMs: number, except: readonly string[]): number {
    return Math.max(0, ...this.#ledgersBut(except).map(({ resumedMs }) => resumedMs - sinceMs));
  }

  /** The CronJob has succeeded within its period, or does so next time. */
  reports(): Promise<void> {
    const sinceMs = Date.now() - REPORT_PERIOD_MS;
    return this.#expectNone('back', PATIENCE_MS, async () => {
      const { lastSuccessfulTime: last = 'never' } = await this.#site.jobs();
      return Date.parse(last) >= sinceMs ? [] : [`the last success of the CronJob: ${last}`];
    });
  }

  /** All that was acknowledged is there. */
  kept(): Promise<void> {
    return this.#compare('kept', this.#site.books, performance.now());
  }

  /** The `books` of a restored shop have all that was acknowledged when its backup began. */
  restorable(books: readonly Book[], backupBeganMs: number): Promise<void> {
    return this.#compare('restorable', books, backupBeganMs);
  }

  /** Skein has told of every long outage since the last call. */
  told(): void {
    const findings = [...this.#untold.values()];
    this.#untold.clear();
    if (findings.length > 0) throw new Violation('told', findings);
  }

  /** Within a minute every sign tells of trouble, and the alerts and `skein why` name `culprit`. */
  toldOf(culprit: string): Promise<void> {
    return this.#expectNone('told', SILENCE_MS_MAX, async () => {
      const views = await this.#site.terminal.signs();
      const tells = (sign: Sign, lines: readonly string[]) =>
        lines.some((line) => sign === 'skein status --check' || line.includes(culprit));
      return views.flatMap((view) =>
        SIGNS.filter((sign) => !tells(sign, view[sign])).map(
          (sign) => `${sign} does not tell of ${culprit}: ${view[sign].join('; ') || 'silence'}`,
        ),
      );
    });
  }

  /** All pods are back, and then every sign falls silent, while the heartbeat goes on. */
  async silent(): Promise<void> {
    const { terminal } = this.#site;
    const heartbeats = await terminal.heartbeats();
    await this.#expectNone('back', PATIENCE_MS, () => this.#site.unrest());
    await this.#expectNone('told', PATIENCE_MS, async () => {
      if ((await terminal.heartbeats()) === heartbeats) return ['no heartbeat arrives'];
      // Alerts are the last to end, and the cheapest to ask.
      const alerts = await terminal.alerts();
      const said = alerts.length > 0 ? [{ alerts }] : await terminal.signs();
      return said
        .flatMap((signs) => Object.entries(signs))
        .flatMap(([sign, lines]) => lines.map((line) => `the shop is well, but ${sign}: ${line}`));
    });
  }

  /** The nodes hold no more than at `calibrate`. */
  clean({ patienceMs = PATIENCE_MS } = {}): Promise<void> {
    return this.#expectNone('clean', patienceMs, async () =>
      leaksBetween(this.#baseline, await this.#usageAtRest()),
    );
  }

  /** The operator returns all books, or `only` some, to `atMs`, and gives up what came after. */
  rollBack(atMs: number, only?: readonly string[]): void {
    for (const ledger of this.#ledgers) {
      if (only === undefined || only.includes(ledger.name)) ledger.rollBack(atMs);
    }
  }

  /** Each book's entries, and its longest pause since the last call. */
  summary(): string {
    const seconds = (ledger: Ledger) => Math.round(ledger.takeLongestPauseMs() / 1000);
    return this.#ledgers.map((one) => `${one.count} ${one.name} (${seconds(one)} s)`).join(', ');
  }

  /** A read that fails is repeated. The first complete list is final. */
  async #compare(check: Check, books: readonly Book[], atMs: number): Promise<void> {
    const losses: string[] = [];
    for (const book of books) {
      await this.#expectNone(check, PATIENCE_MS, async () => {
        const loss = this.#ledgerOf(book).lossIn(await book.read(), atMs);
        if (loss !== undefined) losses.push(loss);
        return [];
      });
    }
    if (losses.length > 0) throw new Violation(check, losses);
  }

  /** A pod of the CronJob would count as a leak, or hide one. */
  async #usageAtRest(): Promise<Usage[]> {
    const expectRest = async () => {
      const [finding] = await this.#site.unrest();
      if (finding !== undefined) throw new Error(finding);
    };
    const lastJob = async () => (await this.#site.jobs()).lastScheduleTime;
    const job = await lastJob();
    await expectRest();
    const usage = await this.#site.usage();
    await expectRest();
    if ((await lastJob()) !== job) throw new Error('a Job has run during the count');
    return usage;
  }

  #ledgersBut(names: readonly string[]): Ledger[] {
    return this.#ledgers.filter(({ name }) => !names.includes(name));
  }

  #ledgerOf(book: Book): Ledger {
    const ledger = this.#ledgers.find(({ name }) => name === book.name);
    if (ledger === undefined) throw new Error(`there is no ledger of ${book.name}`);
    return ledger;
  }

  async #buy(book: Book): Promise<void> {
    const ledger = this.#ledgerOf(book);
    // The ids differ from those of an earlier run at the same site.
    for (let id = Date.now(); await this.#pause(WRITE_PAUSE_MS); id++) {
      const sentMs = performance.now();
      try {
        await book.write(id);
        ledger.acknowledge({ id, sentMs, acknowledgedMs: performance.now() });
      } catch (error) {
        ledger.failure = messageOf(error);
      }
    }
  }

  async #watchOutages(): Promise<void> {
    const silences = new Silences();
    let sampledMs = 0;
    while (await this.#pause(POLL_MS)) {
      const oldest = this.#ledgers.reduce((a, b) => (a.answeredMs <= b.answeredMs ? a : b));
      const [outageSinceMs, atMs] = [oldest.answeredMs, performance.now()];
      if (atMs - Math.max(outageSinceMs, sampledMs) < SAMPLE_MS) continue;
      sampledMs = atMs;
      const views = await this.#sample();
      if (oldest.answeredMs !== outageSinceMs) continue;
      for (const sign of silences.observe(commonTo(views), { outageSinceMs, atMs })) {
        const outage = `${SILENCE_MS_MAX / 1000} s without ${oldest.name} (${oldest.failure})`;
        this.#untold.set(sign, `${sign} said nothing during ${outage}`);
      }
    }
  }

  /** Commands that give no answer until the next sample have told nothing. */
  async #sample(): Promise<Signs[]> {
    const { terminal, report } = this.#site;
    const late = sleep(SAMPLE_MS, `no answer in ${SAMPLE_MS / 1000} s`, { ref: false });
    const views = await Promise.race([terminal.signs(), late]).catch(messageOf);
    if (typeof views !== 'string') return views;
    report(`the commands count as silent: ${views}`);
    return [{ ...commonTo([]), alerts: await terminal.alerts().catch(() => []) }];
  }

  async #expectNone(check: Check, patienceMs: number, look: Look): Promise<void> {
    const findings = await this.#lastFindings(patienceMs, look);
    if (findings.length > 0) throw new Violation(check, findings);
  }

  /** Looks until there is no finding, or the time is over. A costly look is repeated less often. */
  async #lastFindings(patienceMs: number, look: Look): Promise<string[]> {
    const beganMs = performance.now();
    let reportedMs = beganMs;
    for (;;) {
      const lookedMs = performance.now();
      const findings = await look().catch((error: unknown) => [messageOf(error)]);
      const nowMs = performance.now();
      if (findings.length === 0 || nowMs - beganMs > patienceMs) return findings;
      if (nowMs - reportedMs > PROGRESS_MS) {
        reportedMs = nowMs;
        this.#site.report(`waiting: ${findings.slice(0, 3).join('; ').replaceAll(/\s+/g, ' ')}`);
      }
      await sleep(Math.min(POLL_MS + 10 * (nowMs - lookedMs), POLL_MS_MAX));
    }
  }

  /** False once the observer is stopped. */
  #pause(ms: number): Promise<boolean> {
    return sleep(ms, true, { signal: this.#stopped.signal }).catch(() => false);
  }
}

/** An operator may ask any replica, so a sign tells only if it does at all of them. */
function commonTo(views: readonly Signs[]): Signs {
  const said = (sign: Sign) =>
    views.every((view) => view[sign].length > 0) ? views.flatMap((view) => view[sign]) : [];
  return Object.fromEntries(SIGNS.map((sign) => [sign, said(sign)])) as Record<Sign, string[]>;
}
