/** Every command and flag of a release exists in this version: see test/fixtures/released. */

import { readFile } from 'node:fs/promises';
import type { Command } from 'commander';
import t from 'tap';
import { createProgram } from '../../src/cli/program.ts';
import { FEATURES } from '../../src/features/index.ts';

/** `skein backup`, `skein backup --local`, ...: the command, its flags, and those below it. */
function* linesOf(command: Command, above = ''): Generator<string> {
  const path = `${above}${command.name()}`;
  yield path;
  for (const { long } of command.options) yield `${path} ${long}`;
  for (const inner of command.commands) yield* linesOf(inner, `${path} `);
}

for (const release of ['0.2.0', '0.4.0']) {
  t.test(`released: the commands and flags of ${release} exist`, async (t) => {
    const url = new URL(`../fixtures/released/${release}/cli.txt`, import.meta.url);
    const released = (await readFile(url, 'utf8')).trim().split('\n');
    const present = new Set(linesOf(createProgram(FEATURES)));
    t.ok(released.length > 100);
    t.strictSame(
      released.filter((line) => !present.has(line)),
      [],
    );
  });
}
