/**
 * The worker side of thread.ts: receives a definition's text, and returns its validation errors.
 */

import { parentPort } from 'node:worker_threads';
import { messageOf } from '../../../lib/errors.ts';
import { parseJson } from '../../../lib/exact-json.ts';
import { validateDefinition } from '../../../resources/apiextensions/validate.ts';
import type { CustomResourceDefinition } from '../../../resources/generated/kinds.ts';
import type { ThreadAnswer } from './thread.ts';

parentPort?.on('message', (text: string) => {
  parentPort?.postMessage(answerTo(text));
});

function answerTo(text: string): ThreadAnswer {
  try {
    return { errors: validateDefinition(parseJson(text) as CustomResourceDefinition) };
  } catch (error) {
    return { why: messageOf(error) };
  }
}
