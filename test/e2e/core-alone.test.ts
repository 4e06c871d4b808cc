/** The core needs no feature: it compiles without their folders, and passes core.test.ts. */

import { execFileSync } from 'node:child_process';
import t from 'tap';
import { buildWithFeatures } from './support/other-features.ts';

const program = await buildWithFeatures(t, []);
const help = execFileSync(program, ['--help'], { encoding: 'utf8' });
t.match(help, /^ {2}status /m);
t.notMatch(help, /^ {2}(fleet|chaos|upgrade|backups) /m, 'it has no command of a feature');

process.env['TEST_SKEIN_PROGRAM'] = program;
await import('./core.test.ts');
