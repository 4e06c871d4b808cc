/** Searches the logs of this node: those that Docker has, and the kept ones. */

import { stat } from 'node:fs/promises';
import type { ContainerLogs, ContainerRun } from '../../../../agents/node/common/container-logs.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../../../lib/errors.ts';
import { TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import { ifMissing } from '../../../lib/missing-files.ts';
import { DROPPED, folderOf, listKept, readDroppedMs, readRecord } from '../keep/kept-files.ts';
import { isSelected, type RunRecord } from '../keep/run-record.ts';
import { matching } from '../lines/grep.ts';
import { LatestLines, type Line, type Lines, mergeByTime } from '../lines/merge.ts';
import { type NodeRecord, type NodeSearch, timeOf } from '../protocol/node-search.ts';
import { candidatesIn, closeRun, openRun, type RunFile } from './read-run.ts';

export type SearchedNode = {
  readonly containers: Pick<ContainerLogs, 'list'>;
  readonly recordOf: (run: ContainerRun) => RunRecord;
  readonly clock: Clock;
  /** The symlink to the kept logs, and the file that was made when the node began to keep them. */
  readonly link: string;
  readonly begunPath: string;
  /** 0: it keeps none. */
  readonly ageMsMax: number;
  /** The number of files at which Docker deletes a container's oldest. */
  readonly filesMax: number;
};

/** Without its labels, which may be many. */
type Run = Omit<RunRecord, 'labels'> & { readonly logPath?: string };

/** Each may hold three processes and their pipes. */
const OPEN_RUNS_MAX = 128;
const SOURCES_PER_RECORD = 200;
/** Docker stamps a line when it stores it, and drains an ended container's output for over 10 s. */
const END_SLACK_MS = 15_000;

/** One search. */
export class NodeSearcher {
  readonly #node: SearchedNode;
  readonly #search: NodeSearch;
  readonly #signal: AbortSignal;
  readonly #timeBudget: TimeBudget;
  /** The first reason why lines are missing. */
  #problem: string | undefined;
  #keptSince = '';

  constructor(node: SearchedNode, search: NodeSearch, signal: AbortSignal) {
    this.#node = node;
    this.#search = search;
    this.#signal = signal;
    this.#timeBudget = new TimeBudget(node.clock);
  }

  /** Yields the answer. If Docker fails or a file is damaged, it throws after all other lines. */
  async *answer(): AsyncGenerator<Uint8Array, void> {
    const { since = '', until, tailLines } = this.#search;
    const selected = await this.#select();
    const runs = selected.filter(
      (run) => lastAt(run) >= since && (until === undefined || timeOf(run.createdAtMs) <= until),
    );
    for (let at = 0; at < runs.length; at += SOURCES_PER_RECORD) {
      const sources = runs.slice(at, at + SOURCES_PER_RECORD).map(sourceOf);
      yield encode([{ type: 'sources', sources }]);
    }
    yield encode([{ type: 'listed', selected: selected.length }]);
    const lines = tailLines === undefined ? this.#all(runs) : this.#latest(runs, tailLines);
    for await (const batch of lines) if (batch.length > 0) yield encode(batch);
    if (this.#problem !== undefined) throw new SkeinError('runtime-failed', this.#problem);
    yield encode([await this.#end()]);
  }

  /** Docker first: a container that leaves its list has been kept before. */
  async #select(): Promise<Run[]> {
    const { containers, recordOf, link } = this.#node;
    const search = this.#search;
    const runs = new Map<string, Run>();
    const add = ({ labels: _, ...run }: RunRecord & Run) => runs.set(run.id, run);
    try {
      const isWanted = (run: ContainerRun) => isSelected(recordOf(run), search);
      for (const run of await containers.list(search.namespace, isWanted, this.#signal))
        add({ ...recordOf(run), logPath: run.logPath });
    } catch (error) {
      this.#problem = `only kept logs were searched, as Docker fails: ${messageOf(error)}`;
    }
    for (const { namespace, id } of await listKept(link)) {
      if (namespace !== search.namespace || id === DROPPED || runs.has(id)) continue;
      this.#signal.throwIfAborted();
      const record = await readRecord(folderOf(link, { namespace, id }));
      if (record && isSelected(record, search)) add(record);
    }
    return [...runs.values()];
  }

  #all(runs: readonly Run[]): Lines {
    const inputs = runs.map((run, source) => ({
      from: timeOf(run.createdAtMs),
      lines: this.#whole(run, source),
    }));
    return this.#matching(mergeByTime(inputs, OPEN_RUNS_MAX));
  }

  async *#whole(run: Run, source: number): Lines {
    const files = await this.#open(run);
    try {
      for (const file of files) yield* this.#read(file, run, source);
    } finally {
      await closeRun(files);
    }
  }

  /** Reads the latest files first, and none that has only older lines than those it has found. */
  async *#latest(runs: readonly Run[], count: number): Lines {
    const latest = new LatestLines(count);
    const ordered = runs.map((run, source) => ({ run, source, at: lastAt(run) }));
    for (const { run, source, at } of ordered.sort((a, b) => (a.at < b.at ? 1 : -1))) {
      if (count === 0 || latest.isFullAfter(at)) break;
      const files = await this.#open(run);
      try {
        for (const file of files.toReversed()) {
          if (latest.isFullAfter(file.lastAt)) break;
          for await (const batch of this.#matching(this.#read(file, run, source)))
            latest.add(batch);
        }
      } finally {
        await closeRun(files);
      }
    }
    yield* latest.batches();
  }

  #matching(lines: Lines): Lines {
    const { pattern } = this.#search;
    return pattern ? matching(lines, pattern, this.#signal) : lines;
  }

  async #open(run: Run): Promise<RunFile[]> {
    const { link, filesMax } = this.#node;
    const files = await openRun(folderOf(link, run), run.logPath);
    const isCut = run.logPath === undefined ? run.isRotatedOut : files.length >= filesMax;
    if (isCut && files[0]) this.#lacksBefore(files[0].lastAt);
    return files;
  }

  async *#read(file: RunFile, { pod, container }: Run, source: number): Lines {
    const signal = this.#signal;
    try {
      for await (const batch of candidatesIn(file, { ...this.#search, source, signal })) {
        signal.throwIfAborted();
        yield batch;
        if (this.#timeBudget.isSpent) await this.#timeBudget.yieldNow();
      }
    } catch (error) {
      if (!hasCode(error, 'command-failed')) throw error;
      this.#problem ??= `a log of ${pod}/${container} cannot be read: ${error.message}`;
    }
  }

  async #end(): Promise<NodeRecord> {
    const { link, begunPath, ageMsMax, clock } = this.#node;
    const { namespace, namespaceAt, since } = this.#search;
    this.#lacksBefore(timeOf(await readDroppedMs(link, namespace)));
    // Who names no time asks for what there is, and hears only of real losses.
    if (since !== undefined) {
      const begun = await stat(begunPath).catch(ifMissing(undefined));
      this.#lacksBefore(timeOf(Math.max(begun?.mtimeMs ?? 0, clock.nowMs() - ageMsMax)));
    }
    const isLacking = this.#keptSince > namespaceAt && this.#keptSince > (since ?? '');
    const lack = isLacking && { keptSince: this.#keptSince };
    return { type: 'end', isKeeping: ageMsMax > 0, ...lack };
  }

  #lacksBefore(time: string): void {
    if (time > this.#keptSince) this.#keptSince = time;
  }
}

/** No line of the run is later. While it runs, a text that follows every time. */
const lastAt = ({ ended }: Run): string => (ended ? timeOf(ended.atMs + END_SLACK_MS) : '~');

function sourceOf({ pod, podUid, container, restartCount, createdAtMs, ended }: Run) {
  const end = ended && { ended: { at: timeOf(ended.atMs), exitCode: ended.exitCode } };
  return { pod, podUid, container, restartCount, startedAt: timeOf(createdAtMs), ...end };
}

const encode = (records: readonly (NodeRecord | Line)[]): Buffer =>
  Buffer.from(records.map((record) => `${JSON.stringify(record)}\n`).join(''));
