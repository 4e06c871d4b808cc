/** The directories of tests. */

import { existsSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { testdir } from '../support/testdir.ts';

t.test('testdir: the directory is removed after a teardown that was added later', async (t) => {
  let file = '';
  let wasThere = false;
  await t.test('a test with a writer', async (t) => {
    file = `${testdir(t, { rows: '' })}/rows`;
    t.teardown(async () => {
      await nextTurn();
      wasThere = existsSync(file);
    });
  });
  t.strictSame({ wasThere, isThere: existsSync(file) }, { wasThere: true, isThere: false });
});
