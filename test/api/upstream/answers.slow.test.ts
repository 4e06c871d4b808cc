/**
 * Some ten thousand objects, valid and invalid, and kube-apiserver's response to each: defaults,
 * validation errors and immutable fields. The tables in `answers/` were recorded from it
 * (record.ts); Skein must answer the same. By hand, for some samples only: SAMPLES=service,pod node
 * test/api/upstream/answers.slow.test.ts
 */

import t from 'tap';
import { startServer } from '../http/harness.ts';
import { collectionOf, Exchange, type Row, type Verb } from './exchange.ts';
import { KNOWN, type Known } from './known.ts';
import { lineOf, readTable, samples } from './tables.ts';

const words = (process.env['SAMPLES'] ?? '').split(',');
/** Maximum of differences shown for a table. */
const SHOWN = Number(process.env['SHOWN'] ?? 20);

// The runner's deadline is the only one.
t.setTimeout(0);

type Difference = { readonly row: Row; readonly found: string };

t.test('upstream: stored objects and refusals', { timeout: 0 }, async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const ask = async (method: string, path: string, body?: unknown) =>
    server.ask(path, body === undefined ? { method } : { method, body });
  const met = new Set<Known>();
  for (const sample of samples()) {
    const { name } = sample.metadata;
    if (!words.some((word) => name.includes(word))) continue;
    const rows = readTable(sample);
    const exchange = new Exchange(ask, await collectionOf(ask, sample), sample);
    const found = [
      ...(await differences(exchange, 'create', rows)),
      ...(await differences(exchange, 'update', rows)),
    ];
    const unknown = found.filter(({ row }) => {
      const known = KNOWN.find((one) => one.sample.test(name) && one.change.test(placeOf(row)));
      if (known !== undefined) met.add(known);
      return known === undefined;
    });
    for (const { row, found } of unknown.slice(0, SHOWN)) {
      t.comment(`${name}: ${lineOf(row)}\n  Skein: ${found}`);
    }
    t.equal(unknown.length, 0, `${name}: ${rows.length} answers are upstream's`);
  }
  if (words.includes('')) {
    const past = KNOWN.filter((known) => !met.has(known)).map(({ why }) => why);
    t.strictSame(past, [], 'every known difference is still one');
  }
});

const placeOf = (row: Row): string => lineOf({ ...row, outcome: '' }).trimEnd();

async function differences(
  exchange: Exchange,
  verb: Verb,
  all: readonly Row[],
): Promise<readonly Difference[]> {
  const rows = all.filter((row) => row.verb === verb);
  const outcomes = await exchange[verb](rows.slice(1).map(({ change }) => change));
  return rows.flatMap((row, index) => {
    const found = outcomes[index] ?? '';
    return found === row.outcome ? [] : [{ row, found }];
  });
}
