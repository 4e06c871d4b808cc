import { writeFile } from 'node:fs/promises';
import t from 'tap';
import { Keyring } from '../../../../../agents/node/pods/images/keyring.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { savedForms } from '../../../../support/saved-forms.ts';
import { testdir } from '../../../../support/testdir.ts';

t.test("keyring: the node's config.json is read as saved, or warned of", async (t) => {
  const configPath = `${testdir(t)}/config.json`;
  const warnings: object[] = [];
  const log = { ...silentLogger, warn: (facts: object) => void warnings.push(facts) };
  const keyring = new Keyring({ objects: {} as never, log }, { configPath });
  const auths = async () =>
    (
      await keyring.keysFor(
        { namespace: 'default', pullSecrets: [] },
        'a.test/app:1',
        new AbortController().signal,
      )
    ).auths;
  t.strictSame(await auths(), [], 'no file');
  const text = '{"auths": {\n"a.test": {"username": "me", "password": "hush"}}}';
  for (const [name, bytes] of savedForms(text)) {
    await writeFile(configPath, bytes);
    t.match(await auths(), [{ username: 'me', password: 'hush' }], name);
  }
  t.strictSame(warnings, []);
  await writeFile(configPath, text.slice(0, -1));
  t.strictSame(await auths(), []);
  t.strictSame(warnings, [{ file: configPath, problem: 'invalid JSON' }]);
});
