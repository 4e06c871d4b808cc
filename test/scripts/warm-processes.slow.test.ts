import t, { type Test } from 'tap';
import { runTests } from '../../scripts/lib/test-runner/run-tests.ts';
import { testdir } from '../support/testdir.ts';

const PRELUDE = `import t from 'tap';
  import { createServer } from 'node:net';
  import { shared } from './shared.mjs';
  shared.files++;`;

/** Runs one file of each text, in order, as one job. Returns the verdicts and the whole report. */
async function run(t: Test, texts: readonly string[], deadlineMs = 60_000) {
  const files = Object.fromEntries(texts.map((text, at) => [`${at}.mjs`, `${PRELUDE}\n${text}`]));
  const root = testdir(t, {
    ...files,
    'part.test.ts': "import t from 'tap'; t.pass();",
    'shared.mjs': 'export const shared = { files: 0 };',
  });
  const lines: string[] = [];
  const tally = await runTests(Object.keys(files), {
    root,
    jobs: 1,
    modeOf: () => ({ warm: true, deadlineMs }),
    print: (line) => lines.push(line),
  });
  const verdicts = lines.flatMap((line) => /^ {2}(ok|FAIL) /.exec(line)?.[1] ?? []);
  return { tally, verdicts, report: lines.join('\n') };
}

/** Passes only as the first file of its process. */
const FIRST = 't.equal(shared.files, 1);';

t.test('warm processes: files share modules, and each has its own root test', async (t) => {
  const { tally, verdicts } = await run(t, [
    `t.jobs = 4;
     shared.directory = t.testdirName;
     const server = createServer().listen(0, '127.0.0.1');
     t.teardown(() => { server.close(); shared.tornDown = true; });
     await t.test('one', async (t) => t.pass());
     t.test('two', async (t) => t.pass());`,
    `t.test('three', async (sub) => {
       sub.strictSame([shared.files, shared.tornDown, t.jobs], [2, true, 1]);
       sub.equal(process.send, undefined);
       sub.not(t.testdirName, shared.directory);
     });`,
  ]);
  t.strictSame(verdicts, ['ok', 'ok']);
  t.strictSame(tally, { passed: 3, failed: 0, skipped: 0 });
});

t.test('warm processes: a faulty file fails, and the next gets a new process', async (t) => {
  const faults: Record<string, RegExp> = {
    "t.test('a', async (t) => t.equal(1, 2, 'sum'));": /not ok 1 - sum/,
    "t.pass(); throw new Error('on import');": /on import/,
    "t.pass(); setTimeout(() => { throw new Error('late throw'); }, 20);": /late throw/,
    "t.pass(); Promise.reject(new Error('stray rejection'));": /stray rejection/,
    "t.test('a', async (t) => void setTimeout(() => t.fail(), 20));": /assertion after/,
    "t.pass(); t.teardown(async () => { throw new Error('in cleanup'); });": /in cleanup/,
    "t.pass(); t.test('a', () => new Promise(() => {}));": /test unfinished/,
    't.pass(); process.exit(0);': /exit: 0/,
    't.pass(); setTimeout(() => process.exit(0), 200);': /exit: 0, before the end of the file/,
    "t.pass(); process.kill(process.pid, 'SIGKILL');": /SIGKILL/,
    't.pass(); Date.now = () => 0;': /Date\.now was changed/,
    "t.pass(); process.env.LEFT = '1';": /process\.env\.LEFT was changed/,
    '': /0 passed/,
  };
  const texts = Object.keys(faults);
  const { verdicts, report } = await run(t, [...texts, FIRST]);
  t.strictSame(verdicts, [...texts.map(() => 'FAIL'), 'ok']);
  for (const shown of Object.values(faults)) t.match(report, shown);
});

t.test(
  'warm processes: a file that keeps the event loop alive fails at the deadline',
  async (t) => {
    const { verdicts, report } = await run(t, ['t.pass(); setInterval(() => {}, 100);'], 1500);
    t.strictSame(verdicts, ['FAIL']);
    t.match(report, /SIGTERM/);
  },
);

t.test('warm processes: a process with a leftover socket is not reused', async (t) => {
  const leaky = `const server = createServer();
    await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
    t.ok(server.unref());`;
  t.strictSame((await run(t, [leaky, FIRST])).verdicts, ['ok', 'ok']);
});

t.test('warm processes: a file that imports test files shares its process with none', async (t) => {
  const importer = "await import('./part.test.ts');";
  const { tally, verdicts } = await run(t, [
    FIRST,
    importer,
    importer,
    't.equal(shared.files, 2);',
  ]);
  t.strictSame(verdicts, ['ok', 'ok', 'ok', 'ok']);
  t.equal(tally.passed, 4);
});

t.test(
  'warm processes: a file that fails after others has failed, and they are named',
  async (t) => {
    const { tally, verdicts, report } = await run(t, [FIRST, FIRST, FIRST]);
    t.strictSame(verdicts, ['ok', 'FAIL', 'ok']);
    t.strictSame(tally, { passed: 2, failed: 1, skipped: 0 });
    t.match(report, 'earlier in its process: 0.mjs)');
  },
);
