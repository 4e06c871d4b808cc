/**
 * Parses and writes large YAML texts in a worker thread: a megabyte takes seconds, during which
 * this node could neither respond nor send heartbeats.
 */

import { Worker } from 'node:worker_threads';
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
  try {
    return await run(task);
  } finally {
    threads--;
  }
}

function run(task: YamlTask): Promise<YamlOutcome> {
  return new Promise((resolve) => {
    const worker = new Worker(new URL('./yaml-worker.ts', import.meta.url), {
      workerData: task,
      resourceLimits: { maxOldGenerationSizeMb: MEMORY_MB_MAX },
    });
    const end = (outcome: YamlOutcome) => {
      clearTimeout(timer);
      resolve(outcome);
      void worker.terminate();
    };
    const why = `the document takes longer than ${DEADLINE_MS / 1000} s to read; send it as JSON`;
    const timer = setTimeout(() => end({ kind: 'failed', why }), DEADLINE_MS);
    worker.once('message', end);
    worker.once('error', (error: Error) => end({ kind: 'failed', why: error.message }));
    worker.once('exit', () => end({ kind: 'failed', why: 'the document could not be read' }));
  });
}
