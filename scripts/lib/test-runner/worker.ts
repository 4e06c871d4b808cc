/**
 * A warm process: imports one test file after another, as the runner sends their paths, so that the
 * modules they load stay loaded. A file is finished when the event loop is empty, just as it would
 * be in its own process.
 */

import { registerHooks } from 'node:module';
import { pathToFileURL } from 'node:url';
import { changesSince, countHandles, snapshotGlobals } from './leaks.ts';
import { END_MARK, type FileEnd } from './test-process.ts';

/**
 * The process is not reused once its heap exceeds this size. tap keeps every test with its
 * closures, and a large heap makes garbage collection pauses long.
 */
const HEAP_BYTES_MAX = 400 * 2 ** 20;
/**
 * If a file has not ended this long after its last test, the handles that are still open are
 * printed.
 */
const LINGER_MS = 2_000;

/** Resolves imports of the package `name` to a module of the given source. */
function replacePackage(name: string, source: string): void {
  const url = `data:text/javascript,${encodeURIComponent(source)}`;
  registerHooks({
    resolve: (specifier, context, next) =>
      specifier === name ? { url, shortCircuit: true } : next(specifier, context),
  });
}

// tap hooks the creation and collection of every promise, to tell which test an uncaught error
// belongs to. Disable those hooks: here such an error ends the process with its stack trace, and so
// fails the file.
replacePackage('async-hook-domain', 'export class Domain { destroy() {} }');
const tap = await import('tap');
tap.default.setTimeout(0);
// tap has one root test per process. Replace the module, so that `import t from 'tap'` gets a
// separate root test for each file.
replacePackage(
  'tap',
  'let t; export { t as default }; export const setRoot = (to) => { t = to; };',
);
const { setRoot } = (await import('tap')) as unknown as { setRoot(root: object): void };

/** Writes the TAP of `file` to standard output. Resolves to whether it passed, once the event loop is empty. */
async function runToEnd(file: string): Promise<boolean> {
  // tap names the directories of `t.testdir()` after the main script.
  process.argv[1] = file;
  const root = new tap.Test({ name: 'TAP', cb: () => import(pathToFileURL(file).href) });
  setRoot(root);
  root.on('data', (text) => process.stdout.write(text));
  const nameHandles = () => console.log(`# still open: ${process.getActiveResourcesInfo()}`);
  let lingering: NodeJS.Timeout | undefined;
  root.runMain(() => {
    lingering = setTimeout(nameHandles, LINGER_MS).unref();
  });
  await new Promise((resolve) => process.once('beforeExit', resolve));
  const finished = root.results !== undefined;
  if (!finished) root.endAll();
  root.setTimeout(0);
  clearTimeout(lingering);
  return finished && root.passing() && !process.exitCode;
}

async function runFile(file: string): Promise<void> {
  const globals = snapshotGlobals();
  const handles = countHandles();
  const passed = await runToEnd(file);
  const changes = changesSince(globals);
  for (const name of changes) console.log(`# ${name} was changed and not restored`);
  const end: FileEnd = {
    code: passed && changes.length === 0 ? 0 : 1,
    reusable: countHandles() <= handles && process.memoryUsage().heapUsed < HEAP_BYTES_MAX,
  };
  // The IPC channel to the runner keeps the event loop alive only while it has a listener. So the
  // listener is added only between files.
  process.once('message', runFile);
  process.stdout.write(`${END_MARK}${JSON.stringify(end)}\n`);
}

// A module that sees `process.send` assumes that it is a forked child, and waits for messages.
delete process.send;
process.once('message', runFile);
