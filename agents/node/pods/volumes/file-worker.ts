/** The subprocess of file-work.ts: reads a `FileWork` on stdin, writes its result to stdout. */

import { text } from 'node:stream/consumers';
import { messageOf } from '../../../../src/lib/errors.ts';
import { type FileWork, type FileWorkResult, perform } from './file-work.ts';
import { systemMounter } from './mounter.ts';

const work = JSON.parse(await text(process.stdin)) as FileWork;
const forever = new AbortController().signal;
const result = await perform(work, systemMounter, forever).then(
  (problem): FileWorkResult => ({ problem }),
  (error: unknown): FileWorkResult => ({ error: messageOf(error) }),
);
process.stdout.write(JSON.stringify(result));
