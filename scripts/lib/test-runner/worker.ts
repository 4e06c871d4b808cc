/**
 * A warm process: imports one test file after another, as the runner sends their paths, and keeps the modules that
 * they load. A file ends as a process of its own would, when the event loop is empty.
 */

import { registerHooks } from 'node:module';
import { pathToFileURL } from 'node:url';
import { changesSince, countHandles, snapshotGlobals } from './leaks.ts';
import { END_MARK, type FileEnd } from './test-process.ts';

/** tap keeps every test with its closures, and a large heap makes the collector's pauses long. */
const HEAP_BYTES_MAX = 400 * 2 ** 20;
/** After so long, a file whose tests are over is told which handles keep it from ending. */
const LINGER_MS = 2_000;

/** Resolves imports of the package `name` to a module of the given source. */
function replacePackage(name: string, source: string): void {
  const url = `data:text/javascript,${encodeURIComponent(source)}`;
  registerHooks({
    resolve: (specifier, context, next) =>
      specifier === name ? { url, shortCircuit: true } : next(specifier, context),
  });
}

// tap hooks the creation and collection of every promise to tell which test an uncaught error belongs to.
// Here such an error ends the process with its stack, and so fails the file.
replacePackage('async-hook-domain', 'export class Domain { destroy() {} }');
const tap = await import('tap');
tap.default.setTimeout(0);
// tap has one root test a process; `import t from 'tap'` gets the root of the current file instead.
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
  // The channel to the runner holds the event loop only while it has a listener.
  process.once('message', runFile);
  process.stdout.write(`${END_MARK}${JSON.stringify(end)}\n`);
}

// A module that finds `process.send` takes itself for a forked child and waits for messages.
delete process.send;
process.once('message', runFile);
