/**
 * Runs the benchmarks of benchmarks/parts.ts and prints a table for each. Exits with 1 if one cannot
 * be measured, or if a figure misses its limit; goals are only printed.
 */

import { messageOf } from '../../src/lib/errors.ts';
import { type Asked, helpOf, parseArguments } from '../benchmarks/common/arguments.ts';
import { saveResults } from '../benchmarks/common/page.ts';
import { type Part, reportOf } from '../benchmarks/common/part.ts';
import { PARTS, partAgainst } from '../benchmarks/parts.ts';

const asked = askedOrExit();
if (asked.help) {
  console.log(helpOf(PARTS));
} else {
  if (asked.against !== undefined) await run(partAgainst(asked.against), asked);
  for (const part of asked.parts) await run(part, asked);
}

function askedOrExit(): Asked {
  try {
    return parseArguments(process.argv.slice(2), PARTS, process.env);
  } catch (error) {
    console.error(`${messageOf(error)}\n\n${helpOf(PARTS)}`);
    process.exit(1);
  }
}

/** Runs one part. A failure, such as a missing peer program, does not stop the other parts. */
async function run({ command, heading, measure }: Part, { options, save }: Asked): Promise<void> {
  try {
    const { text, flags = [], failures = [] } = reportOf(await measure(options));
    console.log(`\n${text}`);
    for (const failure of failures) fail(failure);
    if (save) await saveResults(heading, { part: [command, ...flags].join(' '), text });
  } catch (error) {
    fail(`${heading}: ${messageOf(error)}`);
  }
}

function fail(why: string): void {
  console.error(why);
  process.exitCode = 1;
}
