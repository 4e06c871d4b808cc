import t from 'tap';
import { parse } from 'yaml';
import { rewriteReferences } from '../../scripts/lib/package/file-references.ts';
import { defaultConfiguration, manualPage } from '../../scripts/lib/package/manual.ts';
import { createProgram } from '../../src/cli/program.ts';
import { withGivenSettings } from '../../src/cli/run-service.ts';
import { FEATURES } from '../../src/features/index.ts';
import { SETTING_KEYS } from '../../src/settings/settings.ts';

t.test('build: references to files point into the built product', async (t) => {
  const url = (path: string): string => `new URL('${path}', import.meta.url)`;
  const rewrite = (source: string) => rewriteReferences('src/api/a.ts', source);
  t.strictSame(rewrite(['./worker.ts', '../b.json', '../../'].map(url).join()), {
    text: ['./api-worker.js', '../src/b.json', '../'].map(url).join(),
    files: ['src/api/worker.ts', 'src/b.json'],
    required: [],
  });
  t.throws(() => rewrite('new URL(name, import.meta.url)'), /src\/api\/a.ts: use import.meta only/);
});

t.test('manual: nested commands are there, and each setting once', async (t) => {
  const page = manualPage(await createProgram(FEATURES), new Date(0));
  t.match(page, '.SS skein token rotate\\-key');
  t.equal(page.split('[SKEIN_MESH_PORT]').length, 2);
});

t.test('configuration: the default file names every setting, and sets none', async (t) => {
  const text = defaultConfiguration();
  t.equal(parse(text), null);
  t.strictSame(Object.keys(parse(text.replace(/^#(?=\w)/gm, ''))), SETTING_KEYS);
});

t.test('configuration: saved flags win over variables and the file; comments stay', async (t) => {
  const environment = { SKEIN_ZONE: 'b', SKEIN_API_PORT: '443', SKEIN_READS: '', SKEIN_TOKEN: 'x' };
  const saved = withGivenSettings(
    Buffer.from('# mine\nzone: a\nreads: lease\n'),
    { zone: 'c' },
    environment,
  );
  t.equal(saved, '# mine\nzone: c\nreads: lease\napiPort: "443"\n');
  t.equal(withGivenSettings(Buffer.from('apiPort:   443'), { apiPort: '443' }, {}), undefined);
});

t.test('build: the program that undoes a fault keeps the path that leases record', async (t) => {
  const source = "new URL('./undo.ts', import.meta.url)";
  const { text } = rewriteReferences('src/features/chaos/faults/node/start.ts', source);
  t.match(text, "'./faults-node-undo.js'");
});
