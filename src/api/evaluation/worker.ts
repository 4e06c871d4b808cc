/** The worker side of thread.ts: receives a task as JSON, and replies with its result. */

import { getHeapStatistics } from 'node:v8';
import { type MessagePort, parentPort, receiveMessageOnPort } from 'node:worker_threads';
import { messageOf } from '../../lib/errors.ts';
import { withinBudget } from '../../lib/event-loop/work-budget.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { invariant } from '../../lib/invariant.ts';
import type { AskPermission } from '../../resources/cel/library/authorizer.ts';
import type { CustomResourceDefinition } from '../../resources/generated/kinds.ts';
import type { FieldError } from '../../resources/types.ts';
import { COMPILERS, runValidator, type Task } from './tasks.ts';
import type { Reply, WorkerMessage } from './thread.ts';

/** Maximum of validation errors to return, because the main thread has to decode them all. */
const ERRORS_MAX = 10_000;

/** Below the heap limit of the thread: a large allocation at that limit ends the whole process. */
const MEMORY_BYTES_MAX = 384 * 1024 * 1024;
const OUT_OF_MEMORY = new Error('the evaluation needs too much memory');

const port = parentPort as MessagePort;
const send = (message: WorkerMessage): void => port.postMessage(message);

port.on('message', async (text: string) => {
  try {
    send({ value: await run(parseJson(text) as Task) });
  } catch (error) {
    // Uncaught, it ends this thread, and the next task gets an empty heap.
    if (error === OUT_OF_MEMORY) throw error;
    send({ error: messageOf(error) });
  }
});

async function run(task: Task): Promise<unknown> {
  if (task.do === 'type-check') {
    const { typeWarnings } = await import('../../resources/admissionregistration/type-checking.ts');
    return withinMemory(() => typeWarnings(task.check));
  }
  if (task.do !== 'expressions') return (await validate(task)).slice(0, ERRORS_MAX);
  const evaluate = COMPILERS[task.compiler](task.source as never);
  return withinMemory(() => evaluate({ ...task.facts, ask } as never));
}

/**
 * Runs `work` with a memory limit. The budget checks that would test the CPU time on the event loop
 * test the heap size here.
 */
function withinMemory<T>(work: () => T): T {
  const isFull = () => {
    const heap = getHeapStatistics();
    return heap.used_heap_size + heap.external_memory > MEMORY_BYTES_MAX;
  };
  const result = withinBudget(work, isFull, Number.POSITIVE_INFINITY);
  if (result.kind !== 'done') throw OUT_OF_MEMORY;
  return result.value;
}

/** Kinds are loaded on demand: all of them take longer than most tasks. */
async function validate(
  task: Exclude<Task, { do: 'expressions' | 'type-check' }>,
): Promise<readonly FieldError[]> {
  switch (task.do) {
    case 'definition': {
      const { validateDefinition } = await import('../../resources/apiextensions/validate.ts');
      return withinMemory(() => validateDefinition(task.definition as CustomResourceDefinition));
    }
    case 'custom': {
      const { customKind } = await import('../../resources/custom/kind.ts');
      const { definition, version, schema } = task.source;
      const kind = customKind(definition, version, () => schema);
      return withinMemory(() => runValidator(kind, task.validation));
    }
    case 'built-in': {
      const { fixedKinds, KindCatalog } = await import('../discovery/catalog.ts');
      const { allKinds } = await import('../../resources/registry.ts');
      const { group, version, plural } = task.resource;
      const found = new KindCatalog(fixedKinds(allKinds)).find(group, version, plural);
      invariant(found !== undefined, 'both threads have the same built-in kinds', task.resource);
      return withinMemory(() =>
        runValidator(found.served?.validators ?? found.kind, task.validation),
      );
    }
  }
}

/** CEL is synchronous, and the authorizer lives on the event loop: sleep until it has decided. */
const ask: AskPermission = (question) => {
  const answered = new Int32Array(new SharedArrayBuffer(4));
  send({ question, answered });
  Atomics.wait(answered, 0, 0);
  const reply = receiveMessageOnPort(port)?.message as Reply;
  if ('error' in reply) throw new Error(reply.error);
  return reply.value as ReturnType<AskPermission>;
};
