import { spawn } from 'node:child_process';
import { open, readFile, rename, writeFile } from 'node:fs/promises';
import { SourceMap } from 'node:module';
import { createInterface } from 'node:readline';
import { build, type Plugin } from 'esbuild';
import t from 'tap';
import { positionRows } from '../../scripts/lib/package/position-rows.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { encodeTable, lookUp, TABLE_SUFFIX } from '../../src/lib/position-table.ts';
import { testdir } from '../support/testdir.ts';

const ROOT = new URL('../../', import.meta.url).pathname;

/** Gives each module the URL that it would have below `out`, as the product's build does. */
const ownUrls = (out: string): Plugin => ({
  name: 'own-urls',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const url = JSON.stringify(`file://${out}/${path.slice(ROOT.length)}`);
      const source = await readFile(path, 'utf8');
      return { contents: source.replaceAll('import.meta.url', url), loader: 'ts' };
    }),
});

/** Builds the program with two watched loops like the product, as if for the folder `out`. */
async function buildProgram(out: string) {
  const { outputFiles } = await build({
    absWorkingDir: ROOT,
    entryPoints: ['test/support/watched-loops.ts'],
    outdir: '.',
    write: false,
    bundle: true,
    format: 'esm',
    platform: 'node',
    banner: { js: `const require = process.getBuiltinModule('module').createRequire('${out}/');` },
    plugins: [ownUrls(out)],
    sourcemap: 'external',
    minifyWhitespace: true,
    lineLimit: 200,
    preserveSymlinks: true,
  });
  const textOf = (end: string) => outputFiles.find(({ path }) => path.endsWith(end))?.text ?? '';
  const map = textOf('.map');
  return { code: textOf('.js'), map, table: encodeTable(positionRows(map)) };
}

t.test("source positions: the table agrees with Node's reading of the source map", async (t) => {
  const { code, map, table } = await buildProgram('/nowhere');
  const twin = new SourceMap(JSON.parse(map));
  const wrong: string[] = [];
  let compared = 0;
  for (const [line, text] of code.split('\n').entries()) {
    for (let column = 0; column < text.length; column += 3) {
      const entry = twin.findEntry(line, column);
      if (!('originalSource' in entry) || entry.generatedLine !== line) continue;
      const expected = `${entry.originalSource}:${entry.originalLine + 1}`;
      if (lookUp(table, line + 1, column + 1) !== expected) wrong.push(`${line}:${column}`);
      compared++;
    }
  }
  t.ok(compared > 5000, `${compared} positions`);
  t.strictSame(wrong.slice(0, 5), []);
  t.equal(lookUp(table, 1e6, 1), undefined, 'a line beyond the end');
  for (const bytes of [0, 2, 100, table.length - 2]) {
    t.equal(lookUp(table.subarray(0, bytes), 20, 1), undefined, `a table cut at ${bytes}`);
  }
});

t.test(
  'source positions: the loop runs on while the report of its stall waits for a disk',
  async (t) => {
    const out = testdir(t, {
      'package.json': '{"type":"module"}',
      lib: {},
      test: { support: { 'watched-loops.ts': `import '../../lib/loops.js';` } },
    });
    const { code, table } = await buildProgram(out);
    await writeFile(`${out}/lib/loops.js`, code);
    // A pipe is a file that is read only as fast as this test lets it.
    const pipe = `${out}/lib/loops.js${TABLE_SUFFIX}`;
    await runCommand('mkfifo', [pipe]);
    const child = spawn(process.execPath, [`${out}/lib/loops.js`]);
    t.teardown(() => void child.kill('SIGKILL'));
    const lines = createInterface(child.stdout);
    const lineWith = (words: string) =>
      new Promise<string>((resolve) =>
        lines.on('line', (line) => line.includes(words) && resolve(line)),
      );
    await lineWith('"ready"');
    const report = lineWith('computeForLong');
    child.stdin.write('api compute\n');
    // It returns once the program has opened the table.
    const disk = await open(pipe, 'w');
    child.stdin.write('metrics\n');
    await lineWith('"metrics"');
    // Later reports find an ordinary file.
    await writeFile(`${pipe}.new`, table);
    await rename(`${pipe}.new`, pipe);
    await disk.writeFile(table);
    await disk.close();
    t.match(await report, /computeForLong test\/support\/watched-loops\.ts:\d+"/);
  },
);
