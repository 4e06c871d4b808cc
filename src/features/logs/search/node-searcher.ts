/** Searches the logs of this node: those that the runtime has, and the kept ones. */

import { stat } from 'node:fs/promises';
import {
  type ContainerLogs,
  type ContainerRun,
  formerLogsLink,
} from '../../../../agents/node/common/container-logs.ts';
import { formatNameOf, logFormat } from '../../../../agents/node/pods/runtime/logs/log-formats.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../../../lib/errors.ts';
import { TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import { ifMissing } from '../../../lib/missing-files.ts';
import { DROPPED, folderOf, listKept, readDroppedMs, readRecord } from '../keep/kept-files.ts';
import { isSelected, type RunRecord } from '../keep/run-record.ts';
import { matching } from '../lines/grep.ts';
import { LatestLines, type Line, type Lines, mergeByTime } from '../lines/merge.ts';
import { type NodeRecord, type NodeSearch, timeOf } from '../protocol/node-search.ts';
import { candidatesIn, closeRun, openRun, type Reading, type RunFile } from './read-run.ts';
import { Seams } from './seams.ts';

export type SearchedNode = {
  readonly containers: Pick<ContainerLogs, 'list'>;
  readonly recordOf: (run: ContainerRun) => RunRecord;
  readonly clock: Clock;
  /** The symlink to the kept logs, and the file that was made when the node began to keep them. */
  readonly link: string;
  readonly begunPath: string;
  /** 0: it keeps none. */
  readonly ageMsMax: number;
  /** The number of files at which a rotation deletes a container's oldest. */
  readonly filesMax: number;
};

/** A run's record without the pod's labels, which could take much memory. */
type Run = Omit<RunRecord, 'labels'> & { readonly logPath?: string };

type End = Extract<NodeRecord, { type: 'end' }>;

/** The most runs that are read at once. Each may hold three processes and their pipes. */
const OPEN_RUNS_MAX = 128;
const SOURCES_PER_RECORD = 200;
/**
 * How much later than a container's end its lines may be dated. A runtime timestamps a line when
 * it stores it. The records of release 0.5.0 do not say when that was.
 */
const END_SLACK_MS = 15_000;
/** A notice names at most this many containers, and gives only the number of the others. */
const NAMED_RUNS_MAX = 3;
/** A replica cuts a message at 500 characters, and the words after the names must fit. */
const NAMES_CHARACTERS_MAX = 300;

/** Performs one search. */
export class NodeSearcher {
  readonly #node: SearchedNode;
  readonly #search: NodeSearch;
  readonly #signal: AbortSignal;
  readonly #timeBudget: TimeBudget;
  /** The first reason why lines are missing. */
  #problem: string | undefined;
  #keptSince = '';
  /** The runs that were read up to their end, of which the runtime may have dropped lines. */
  readonly #cutShort: Run[] = [];
  /** The folders of kept logs, in the order in which a run moves through them. */
  readonly #roots: readonly string[];

  constructor(node: SearchedNode, search: NodeSearch, signal: AbortSignal) {
    this.#node = node;
    this.#roots = [formerLogsLink(node.link), node.link];
    this.#search = search;
    this.#signal = signal;
    this.#timeBudget = new TimeBudget(node.clock);
  }

  /**
   * Yields the answer. If the runtime fails or may have dropped lines, or if a file is damaged, it
   * throws after all other lines.
   */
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
    const end = await this.#end();
    // Skein's own searches only quote lines, and would take this for a node that does not answer.
    if (this.#cutShort.length > 0 && !this.#search.isOwn)
      throw new SkeinError('runtime-failed', lossIn(this.#cutShort) + gapIn(end));
    yield encode([end]);
  }

  /**
   * Finds the selected runs. The runtime's containers are listed before the kept logs. A log is kept
   * before its container is removed, so a container that is removed meanwhile is not missed.
   */
  async #select(): Promise<Run[]> {
    const { containers, recordOf } = this.#node;
    const search = this.#search;
    const runs = new Map<string, Run>();
    const add = ({ labels: _, ...run }: RunRecord & Run) => runs.set(run.id, run);
    try {
      const isWanted = (run: ContainerRun) => isSelected(recordOf(run), search);
      for (const run of await containers.list(search.namespace, isWanted, this.#signal))
        add({ ...recordOf(run), logPath: run.logPath, format: formatNameOf(run.logPath) });
    } catch (error) {
      this.#problem = `only kept logs were searched, as the container runtime fails: ${messageOf(error)}`;
    }
    for (const root of this.#roots) {
      for (const { namespace, id } of await listKept(root)) {
        if (namespace !== search.namespace || id === DROPPED || runs.has(id)) continue;
        this.#signal.throwIfAborted();
        const record = await readRecord(folderOf(root, { namespace, id }));
        if (record && isSelected(record, search)) add(record);
      }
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
    const { files, read } = await this.#open(run, source);
    try {
      for (const file of files) yield* read(file);
    } finally {
      await closeRun(files);
    }
  }

  /**
   * Yields the last `count` lines. Reads the latest files first, and skips a file once `count`
   * lines that are later than all of its lines have been found.
   */
  async *#latest(runs: readonly Run[], count: number): Lines {
    const latest = new LatestLines(count);
    const ordered = runs.map((run, source) => ({ run, source, at: lastAt(run) }));
    for (const { run, source, at } of ordered.sort((a, b) => (a.at < b.at ? 1 : -1))) {
      if (count === 0 || latest.isFullAfter(at)) break;
      const { files, read } = await this.#open(run, source);
      try {
        for (const file of files.toReversed()) {
          if (latest.isFullAfter(file.lastAt)) break;
          for await (const batch of this.#matching(read(file))) latest.add(batch);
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

  async #open(run: Run, source: number): Promise<{ files: RunFile[]; read(file: RunFile): Lines }> {
    const { filesMax } = this.#node;
    const { until = '~' } = this.#search;
    const folders = this.#roots.map((root) => folderOf(root, run));
    const files = await openRun(folders, run.logPath);
    const isCut = run.logPath === undefined ? run.isRotatedOut : files.length >= filesMax;
    if (isCut && files[0]) this.#lacksBefore(files[0].lastAt);
    if (run.ended?.mayLackLastLines && timeOf(run.ended.atMs) <= until) this.#cutShort.push(run);
    const [format, signal] = [logFormat(run.format), this.#signal];
    const seams = new Seams(files, format, signal);
    const reading = { ...this.#search, format, seams, source, signal };
    return { files, read: (file) => this.#read(file, run, reading) };
  }

  async *#read(file: RunFile, { pod, container }: Run, reading: Reading): Lines {
    const signal = this.#signal;
    try {
      for await (const batch of candidatesIn(file, reading)) {
        signal.throwIfAborted();
        yield batch;
        if (this.#timeBudget.isSpent) await this.#timeBudget.yieldNow();
      }
    } catch (error) {
      if (!hasCode(error, 'command-failed')) throw error;
      this.#problem ??= `a log of ${pod}/${container} cannot be read: ${error.message}`;
    }
  }

  async #end(): Promise<End> {
    const { begunPath, ageMsMax, clock } = this.#node;
    const { namespace, namespaceAt, since } = this.#search;
    for (const root of this.#roots) this.#lacksBefore(timeOf(await readDroppedMs(root, namespace)));
    // Report the start of keeping and the age limit as a gap only if the search has `since`. A
    // search without it asks for whatever is there, so it is told only of lines that were dropped.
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

/**
 * An upper bound for the times of the run's lines. While it runs, '~', which sorts after any time.
 */
function lastAt({ ended }: Run): string {
  return ended ? timeOf(Math.max(ended.atMs, ended.loggedAtMs ?? 0) + END_SLACK_MS) : '~';
}

function lossIn(runs: readonly Run[]): string {
  const names = [...new Set(runs.map(({ pod, container }) => `${pod}/${container}`))];
  const more = names.length > NAMED_RUNS_MAX ? ` and ${names.length - NAMED_RUNS_MAX} more` : '';
  const named = names.slice(0, NAMED_RUNS_MAX).join(', ').slice(0, NAMES_CHARACTERS_MAX) + more;
  return `the last lines of ${named} may be missing, as the container runtime was too busy to store them`;
}

/** Puts `end` into words. A replica reads nothing after `end`, so a failure cannot follow it. */
function gapIn({ isKeeping, keptSince }: End): string {
  if (!isKeeping) return '. The logs of removed containers are not kept there';
  if (keptSince === undefined) return '';
  return `. Lines before ${keptSince.slice(0, 19)}Z may be missing: not all are kept there`;
}

function sourceOf({ pod, podUid, container, restartCount, createdAtMs, ended }: Run) {
  const end = ended && { ended: { at: timeOf(ended.atMs), exitCode: ended.exitCode } };
  return { pod, podUid, container, restartCount, startedAt: timeOf(createdAtMs), ...end };
}

const encode = (records: readonly (NodeRecord | Line)[]): Buffer =>
  Buffer.from(records.map((record) => `${JSON.stringify(record)}\n`).join(''));
