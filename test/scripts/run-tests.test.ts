import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { type AddressInfo, createServer, Socket } from 'node:net';
import { text as readText } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { findTests, runTests } from '../../scripts/lib/test-runner/run-tests.ts';
import { TestRun } from '../../scripts/lib/test-runner/test-run.ts';
import { presenceOf, tierOf } from '../../scripts/lib/test-runner/tiers.ts';
import { testdir } from '../support/testdir.ts';

/** Runs one file of the given text and answers the tally and what was printed. */
async function run(t: Test, text: string, deadlineMs = 120_000) {
  const root = testdir(t);
  await writeFile(`${root}/one.test.mjs`, text);
  const lines: string[] = [];
  const tally = await runTests(['one.test.mjs'], {
    root,
    jobs: 1,
    modeOf: () => ({ warm: false, deadlineMs }),
    print: (line) => lines.push(line),
  });
  return { tally, text: lines.join('\n') };
}

const tap = (...lines: string[]) =>
  lines.map((line) => `console.log(${JSON.stringify(line)});`).join('\n');

t.test('run-tests: a test counts once, whatever it asserts', async (t) => {
  const { tally, text } = await run(
    t,
    tap(
      'TAP version 14',
      '# Subtest: a',
      '    ok 1 - x',
      '    ok 2 - y',
      '    1..2',
      'ok 1 - a',
      '1..1',
    ),
  );
  t.strictSame(tally, { passed: 1, failed: 0, skipped: 0 });
  t.match(text, /ok +one\.test\.mjs \(1 passed/);
});

t.test('run-tests: no file runs beside one that must be alone', async (t) => {
  const root = testdir(t);
  const files = ['a.mjs', 'b.mjs', 'alone.mjs', 'c.mjs'];
  for (const file of files) await writeFile(`${root}/${file}`, tap('ok 1 - fine', '1..1'));
  const running = new Set<string>();
  const starts: string[][] = [];
  await runTests(files, {
    root,
    jobs: 2,
    isAlone: (file) => file === 'alone.mjs',
    modeOf(file) {
      starts.push([...running.add(file)].sort());
      return { warm: false, deadlineMs: 120_000 };
    },
    onResult: (file) => running.delete(file),
    print() {},
  });
  t.strictSame(starts.slice(1), [['a.mjs', 'b.mjs'], ['alone.mjs'], ['c.mjs']]);
});

t.test('run-tests: a failure is shown with its diagnostics; what passed is not', async (t) => {
  const { tally, text } = await run(
    t,
    tap(
      'TAP version 14',
      'ok 1 - fine',
      'not ok 2 - broken',
      '  ---',
      '  found: 3',
      '  ...',
      '1..2',
    ),
  );
  t.strictSame(tally, { passed: 1, failed: 1, skipped: 0 });
  t.match(text, /not ok 2 - broken[\s\S]*found: 3/);
  t.notMatch(text, /ok 1 - fine/);
});

t.test('run-tests: an error after the last test is reported as a failing point', async (t) => {
  const said = tap('TAP version 14', 'ok 1 - fine', '1..1');
  const { text } = await run(t, `${said}\nthrow new Error('in the teardown');`);
  t.match(text, /not ok - one\.test\.mjs failed outside its tests: Error: in the teardown/);
});

t.test('run-tests: what claims nothing has failed', async (t) => {
  for (const text of ['', tap('TAP version 14', '1..0'), "console.log('hello')"]) {
    t.ok((await run(t, text)).tally.failed > 0, text);
  }
});

t.test(
  'run-tests: a file that dies or breaks off has failed, whatever it said before',
  async (t) => {
    const said = tap('TAP version 14', 'ok 1 - fine', '1..1');
    for (const end of [
      'process.exit(3)',
      "process.kill(process.pid, 'SIGKILL')",
      "throw new Error('x')",
    ]) {
      const { tally } = await run(t, `${said}\n${end}`);
      t.strictSame(tally, { passed: 1, failed: 1, skipped: 0 }, end);
    }
    const broken = await run(t, tap('TAP version 14', '1..3', 'ok 1 - fine'));
    t.ok(broken.tally.failed > 0, 'two that never came');
  },
);

t.test('run-tests: a file that hangs is told to end, so that it can clean up', async (t) => {
  const { tally, text } = await run(t, 'setInterval(() => {}, 1000);', 500);
  t.strictSame(tally, { passed: 0, failed: 1, skipped: 0 });
  t.match(text, /exit: SIGTERM/);
});

t.test('run-tests: a file that hangs has failed, also if it ends well when told to', async (t) => {
  const said = tap('TAP version 14', 'ok 1 - fine', '1..1');
  const hang = `const timer = setInterval(() => {}, 1000);
    process.on('SIGTERM', () => clearInterval(timer));`;
  const { tally, text } = await run(t, `${hang}\n${said}`, 1000);
  t.equal(tally.failed, 1);
  t.match(text, /after the deadline of 1 s/);
});

t.test('run-tests: a SIGTERM for the runner reaches the file that runs', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const root = testdir(t, {
    'one.test.cjs': `process.on('SIGTERM', () => socket.end('cleaned up'));
      const socket = require('node:net').connect(${port}, '127.0.0.1');
      socket.setTimeout(20_000, () => socket.end('left running'));`,
  });
  const module = import.meta.resolve('../../scripts/lib/test-runner/test-process.ts');
  const script = `const { forwardSigterm, TestProcess } = await import('${module}');
    forwardSigterm();
    await new TestProcess('.', { warm: false, deadlineMs: 120_000 }).run('one.test.cjs');`;
  const runner = spawn(process.execPath, ['-e', script], { cwd: root, stdio: 'inherit' });
  const exited = once(runner, 'exit');
  const [socket] = await Promise.race([once(server, 'connection'), exited]);
  if (!(socket instanceof Socket)) throw new Error('the runner ended before its file began');
  runner.kill('SIGTERM');
  t.strictSame(await exited, [null, 'SIGTERM']);
  t.equal(await readText(socket), 'cleaned up');
});

t.test('run-tests: a test that did not run has not passed', async (t) => {
  const some = tap('TAP version 14', 'ok 1 - a', 'ok 2 - b # TODO', 'ok 3 - c # SKIP', '1..3');
  t.strictSame((await run(t, some)).tally, { passed: 1, failed: 0, skipped: 2 });
  const none = tap('TAP version 14', 'ok 1 - a # SKIP filter: /b/', '1..1');
  t.strictSame((await run(t, none)).tally, { passed: 0, failed: 1, skipped: 1 });
});

t.test('run-tests: a program that a file leaves behind is not waited for', async (t) => {
  const text = `import { spawn } from 'node:child_process';
    const child = spawn('sleep', ['100'], { stdio: 'inherit', detached: true });
    console.log('left behind', child.pid);
    process.exit(0);`;
  const pid = Number(/left behind (\d+)/.exec((await run(t, text)).text)?.[1]);
  t.ok(process.kill(pid), 'it was still running');
});

t.test('run-tests: files are found by their ending, and belong to a tier', async (t) => {
  const root = testdir(t);
  await mkdir(`${root}/test/deep/er`, { recursive: true });
  for (const file of ['b.test.ts', 'deep/er/a.test.ts', 'deep/helper.ts', 'c.system.test.ts']) {
    await writeFile(`${root}/test/${file}`, '');
  }
  t.strictSame(await findTests(root), [
    'test/b.test.ts',
    'test/c.system.test.ts',
    'test/deep/er/a.test.ts',
  ]);
  const places = {
    'test/host/free-ports.test.ts': ['unit', 'always'],
    'test/node/start.system.test.ts': ['system', 'always'],
    'test/e2e/core.test.ts': ['e2e', 'always'],
    'test/e2e/reference-site.test.ts': ['e2e', 'always'],
    'test/e2e/upgrade-last-release.test.ts': ['e2e', 'always'],
    'test/sandbox/core.slow.test.ts': ['slow', 'always'],
    'test/features/git/sops.stock.test.ts': ['slow', 'only-all'],
    'test/cli/commands.slow.test.ts': ['slow', 'in-turn'],
    'test/e2e/lab.test.ts': ['e2e', 'in-turn'],
    'test/e2e/charts.stock.test.ts': ['e2e', 'only-all'],
    'test/machine/package.test.ts': ['machine', 'only-all'],
  };
  for (const [file, place] of Object.entries(places)) {
    t.strictSame([tierOf(file), presenceOf(file)], place, file);
  }
});

t.test('test run: earlier results count, failures too, and left-out files do not', async (t) => {
  const names = ['passed', 'failed', 'new', 'late'].map((name) => `${name}.system.test.ts`);
  const text = `import { writeFileSync } from 'node:fs';
    writeFileSync(import.meta.filename + '.ran', '');
    ${tap('TAP version 14', 'ok 1 - fine', '1..1')}`;
  const root = testdir(t, Object.fromEntries(names.map((name) => [name, text])));
  const earlier = new Map([
    [names[0], { passed: 5, failed: 0, skipped: 0, seconds: 1 }],
    [names[1], { passed: 2, failed: 1, skipped: 0, seconds: 1 }],
  ]);
  const lines: string[] = [];
  const print = (line: string) => lines.push(line);
  const run = new TestRun(root, { earlier: (file) => earlier.get(file), print });
  await run.files('system', names, { jobs: 1, mayStart: (file) => !file.startsWith('late') });
  await run.check('lint', async () => false);
  t.equal(run.close(), 1);
  t.strictSame(lines.slice(-3), [`FAILED ${names[1]}`, 'FAILED lint', '8 passed, 2 failed']);
  t.strictSame(
    names.map((name) => [existsSync(`${root}/${name}.ran`), run.has(name)]),
    [
      [false, true],
      [false, true],
      [true, true],
      [false, false],
    ],
  );
  t.equal(new TestRun(root, { print }).close(), 1, 'a run without a test has not passed');
});

t.test('test run: a check that throws has failed, and the run has its last line', async (t) => {
  const lines: string[] = [];
  const run = new TestRun(testdir(t), { print: (line) => lines.push(line) });
  await run.check('build', () => Promise.reject(new Error('a.ts: unexpected "}"')));
  t.equal(run.close(), 1);
  t.match(lines.join('\n'), 'a.ts: unexpected "}"');
  t.strictSame(lines.slice(-2), ['FAILED build', '0 passed, 1 failed']);
});

t.test('test run: a file that is removed before its turn fails, and the next runs', async (t) => {
  const root = testdir(t, { 'b.system.test.ts': tap('TAP version 14', 'ok 1 - fine', '1..1') });
  const lines: string[] = [];
  const run = new TestRun(root, { print: (line) => lines.push(line) });
  await run.files('all', ['a.test.ts', 'b.system.test.ts'], { jobs: 1 });
  t.equal(run.close(), 1);
  t.strictSame(lines.slice(-2), ['FAILED a.test.ts', '1 passed, 1 failed']);
});

t.test('test run: a failure stands if there is no time to run its file again', async (t) => {
  const names = ['mended', 'failed', 'passed'].map((name) => `${name}.system.test.ts`);
  const root = testdir(t, { 'mended.system.test.ts': tap('TAP version 14', 'ok 1', '1..1') });
  const lines: string[] = [];
  const run = new TestRun(root, {
    last: (file) => ({ passed: 1, failed: Number(file !== names[2]), skipped: 0, seconds: 1 }),
    print: (line) => lines.push(line),
  });
  await run.files('system', names, { jobs: 1, mayStart: (file) => file === names[0] });
  t.equal(run.close(), 1);
  t.strictSame(lines.slice(-2), [`FAILED ${names[1]}`, '2 passed, 1 failed']);
});
