/**
 * Parses and writes large YAML texts in a worker thread: a megabyte takes seconds, during which
 * this node could neither respond nor send heartbeats.
 */

import { messageOf } from '../../lib/errors.ts';
import { runInWorker } from '../../lib/event-loop/worker-thread.ts';
import { tooManyRequests } from './errors.ts';
import { parseYaml, writeYaml, type YamlOutcome } from './yaml.ts';
import type { YamlTask } from './yaml-worker.ts';

/** Texts up to this size are parsed directly: a few milliseconds. */
const INLINE_CHARS_MAX = 16 * 1024;
/** Maximum of worker threads; more would take the machine's cores from everything else. */
const THREADS_MAX = 2;
const DEADLINE_MS = 30_000;
const MEMORY_MB_MAX = 512;

let threads = 0;

/** Parses `text`. Rejects with ApiError 429 when too much is being parsed already. */
export async function parseYamlAside(text: string): Promise<YamlOutcome> {
  return text.length <= INLINE_CHARS_MAX ? parseYaml(text) : inThread({ do: 'parse', text });
}

/**
 * Converts a JSON text to YAML, directly if it is short. Rejects with ApiError 429 as
 * parseYamlAside; what takes too long stays JSON, which is valid YAML.
 */
export function writeYamlInWorker(json: string): string | Promise<string> {
  if (json.length <= INLINE_CHARS_MAX) return writeYaml(json);
  return inThread({ do: 'write', text: json }).then((outcome) =>
    outcome.kind === 'value' ? String(outcome.value) : json,
  );
}

async function inThread(task: YamlTask): Promise<YamlOutcome> {
  if (threads >= THREADS_MAX) throw tooManyRequests();
  threads++;
  const deadline = AbortSignal.timeout(DEADLINE_MS);
  try {
    const entry = new URL('./yaml-worker.ts', import.meta.url);
    return await runInWorker(entry, { workerData: task, memoryMbMax: MEMORY_MB_MAX }, deadline);
  } catch (error) {
    const late = `the document takes longer than ${DEADLINE_MS / 1000} s to read; send it as JSON`;
    return { kind: 'failed', why: deadline.aborted ? late : messageOf(error) };
  } finally {
    threads--;
  }
}
