/** Runs inside a test's network namespace: one JSON request a line to libnftables, one JSON answer a line. */

import { closeSync, openSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { openNftables } from '../../../../../agents/node/common/nftables/libnftables.ts';
import type { SkeinError } from '../../../../../src/lib/errors.ts';
import { withFreeDescriptors } from '../../../../support/descriptors.ts';

type Call = { readonly run: string } | { readonly list: string } | { readonly generation: true };
/** During the call, only `free` file descriptors are free, or `crowd` further ones are open. */
type Request = Call & { readonly free?: number; readonly crowd?: number };

const nftables = openNftables();
async function perform(request: Call): Promise<unknown> {
  if ('run' in request) return nftables.run(request.run);
  if ('list' in request) return nftables.list(request.list);
  return nftables.generation?.();
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line) as Request;
  const call = () => perform(request);
  const { free, crowd = 0 } = request;
  const taken = Array.from({ length: crowd }, () => openSync('/dev/null', 'r'));
  const answer = await (free === undefined ? call() : withFreeDescriptors(free, call)).then(
    (value) => ({ value: value ?? null }),
    (error: SkeinError) => ({ code: error.code, message: error.message }),
  );
  for (const fd of taken) closeSync(fd);
  process.stdout.write(`${JSON.stringify(answer)}\n`);
}
