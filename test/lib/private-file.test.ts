import { chmod, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import t from 'tap';
import { removePrivateFile, writePrivateFile } from '../../src/lib/private-file.ts';
import { testdir } from '../support/testdir.ts';

t.test(
  'private-file: a file is replaced whole, for its owner alone, and leaves nothing beside it',
  async (t) => {
    const dir = testdir(t, { 'a.json': 'old' });
    await chmod(`${dir}/a.json`, 0o644);
    await writeFile(`${dir}/a.json.new`, 'left by a crash');
    await writePrivateFile(`${dir}/a.json`, 'new');
    t.equal(await readFile(`${dir}/a.json`, 'utf8'), 'new');
    t.equal((await stat(`${dir}/a.json`)).mode & 0o777, 0o600);
    t.strictSame(await readdir(dir), ['a.json']);
  },
);

t.test(
  'private-file: a file that cannot be replaced stays, and nothing is left beside it',
  async (t) => {
    const dir = testdir(t, { 'a.json': {} });
    await t.rejects(writePrivateFile(`${dir}/a.json`, 'new'));
    t.strictSame(await readdir(dir), ['a.json']);
  },
);

t.test(
  'private-file: concurrent writes and removals take effect in the order of the calls',
  async (t) => {
    const dir = testdir(t);
    const path = `${dir}/token`;
    const texts = ['long'.repeat(100_000), 'second', 'last'];
    await Promise.all(texts.map((text) => writePrivateFile(path, text)));
    t.equal(await readFile(path, 'utf8'), 'last');
    await Promise.all([writePrivateFile(path, 'removed'), removePrivateFile(path)]);
    t.strictSame(await readdir(dir), []);
  },
);
