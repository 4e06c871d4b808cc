/**
 * Writes the generated part of the pages in docs/reference. `test/docs/reference.test.ts` fails
 * while one of them is out of date.
 *
 *   node scripts/generate-reference.ts
 */

import { writeFileSync } from 'node:fs';
import { referencePages } from './reference-generator/pages.ts';

for (const { path, text } of await referencePages()) writeFileSync(path, text);
