/** docs/reference/conformance.md names tests that prove behaviours; they have to be there. */

import { existsSync, readFileSync } from 'node:fs';
import t from 'tap';

const ROOT = new URL('../../', import.meta.url).pathname;
const ROW = /^\| [^|]+ \| [^|]+ \| `([^`]+)` +\| `([^`]+)` +\|$/;

t.test('docs: every behaviour of the conformance tables has its test', async (t) => {
  const page = readFileSync(`${ROOT}docs/reference/conformance.md`, 'utf8');
  const lines = page.split('\n').filter((line) => /^\| (?!area |-)/.test(line));
  t.ok(lines.length > 50, `${lines.length} rows`);
  const lost = lines.filter((line) => {
    const [, file = '', test = ''] = ROW.exec(line) ?? [];
    if (test === '' || !existsSync(`${ROOT}${file}`)) return true;
    // Apostrophes are escaped in a source.
    return !readFileSync(`${ROOT}${file}`, 'utf8').replaceAll("\\'", "'").includes(test);
  });
  t.strictSame(lost, []);
});
