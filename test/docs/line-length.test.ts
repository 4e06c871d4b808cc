/** The manual is also read in a terminal, from /usr/share/doc/skein. */

import { globSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { linesOutsideCode } from '../support/markdown.ts';

const ROOT = new URL('../../', import.meta.url).pathname;
const COLUMNS_MAX = 120;
/** Lines that cannot be wrapped: a table's row, a link that stands alone, a link's definition. */
const UNBREAKABLE = [/^ *\|/, /^ *(- |\d+\. )?!?\[[^\]]*\]\([^)]*\)[.,:;]?$/, /^\[[^\]]+\]: \S+$/];

const isTooLong = (line: string): boolean =>
  line.length > COLUMNS_MAX && !UNBREAKABLE.some((pattern) => pattern.test(line));

t.test(`docs: prose lines of the manual have at most ${COLUMNS_MAX} characters`, async (t) => {
  const pages = globSync(['*.md', 'docs/**/*.md'], { cwd: ROOT });
  t.ok(pages.length > 40, `${pages.length} pages`);
  for (const page of pages) {
    const tooLong = linesOutsideCode(join(ROOT, page)).flatMap((line, index) =>
      isTooLong(line) ? `line ${index + 1}` : [],
    );
    t.strictSame(tooLong, [], page);
  }
});
