/**
 * Loads and runs the chunks of the built product, and ships with it. It replaces Node's ES module
 * loader, which is slower for two reasons: that loader resolves each of the thousands of imports
 * separately, and it caches a module's code before any of its functions has been compiled. This
 * loader caches the code after it has run, so the cache includes the functions that were needed.
 */

import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs';
import { createRequire, getCompileCacheDir } from 'node:module';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/**
 * Runs a chunk and returns its exports. `need`, `load` and `meta` replace `import … from`,
 * `import()` and `import.meta`.
 */
type ChunkFunction = (
  require: NodeJS.Require,
  need: (specifier: string) => unknown,
  load: (specifier: string) => Promise<unknown>,
  meta: { readonly url: string },
) => unknown;

type Unsaved = { readonly file: string; readonly script: Script; readonly sourceSum: number };

/** When no new chunk has been loaded for this long, startup is over and the cache is saved. */
const SAVE_AFTER_MS = 2000;
const SUM_BYTES = 4;
/** Node's exit code for a top-level `await` that never settles. */
const EXIT_UNSETTLED = 13;

/** Runs the chunk `entry` of the folder `lib` as this thread's program. */
export async function runProgram(lib: string, entry: string): Promise<void> {
  const require = createRequire(`${lib}/`);
  const base = pathToFileURL(`${lib}/`).href;
  const code = new CompiledCode(cacheOf(entry));
  const exportsOf = new Map<string, unknown>();
  const need = (specifier: string): unknown => {
    if (exportsOf.has(specifier)) return exportsOf.get(specifier);
    if (!specifier.startsWith('./')) return require(specifier);
    const name = specifier.slice('./'.length);
    const url = base + name;
    const run = code.compile(name, readUnpooled(`${lib}/${name}`), url).runInThisContext();
    exportsOf.set(specifier, (run as ChunkFunction)(require, need, load, { url }));
    return exportsOf.get(specifier);
  };
  // Like `import()`, this is asynchronous, so the calling chunk runs to its end first.
  const load = (specifier: string) => Promise.resolve(specifier).then(need);
  const onUnsettled = () => {
    process.exitCode ??= EXIT_UNSETTLED;
  };
  // Save only after success. A failed command has not compiled all the functions that it usually
  // needs.
  process.once('beforeExit', (exitCode) => exitCode === 0 && code.save());
  process.once('beforeExit', onUnsettled);
  await load(`./${entry}`).finally(() => process.off('beforeExit', onUnsettled));
}

/**
 * Returns the cache folder. Each command has its own, because commands such as `status` and `up`
 * call different functions of the same chunk.
 */
function cacheOf(entry: string): string | undefined {
  const root = getCompileCacheDir();
  const [command = ''] = /^[a-z]+$/.exec(process.argv[2] ?? '') ?? [];
  return root && join(root, basename(entry, '.js'), command);
}

/**
 * The cache of V8's compiled code. Each file holds a checksum over the source and the code,
 * followed by the code. The checksum is needed because V8 verifies neither.
 */
class CompiledCode {
  readonly #folder: string | undefined;
  readonly #unsaved: Unsaved[] = [];
  #timer: NodeJS.Timeout | undefined;

  /** If `folder` is undefined, nothing is cached. */
  constructor(folder: string | undefined) {
    this.#folder = folder;
  }

  compile(name: string, source: Buffer, filename: string): Script {
    if (this.#folder === undefined) return new Script(source.toString(), { filename });
    const file = `${this.#folder}/${name}`;
    const sourceSum = crc32(source);
    const cachedData = readCode(file, sourceSum);
    const script = new Script(source.toString(), { filename, cachedData });
    if (cachedData !== undefined && !script.cachedDataRejected) return script;
    this.#unsaved.push({ file, script, sourceSum });
    this.#timer ??= setTimeout(() => this.save(), SAVE_AFTER_MS).unref();
    this.#timer.refresh();
    return script;
  }

  /** Saves the unsaved chunks, one per turn of the event loop. Never rejects. */
  async save(): Promise<void> {
    const unsaved = this.#unsaved.splice(0);
    if (this.#folder === undefined || unsaved.length === 0) return;
    const { mkdir, writeFile } = process.getBuiltinModule('node:fs/promises');
    try {
      await mkdir(this.#folder, { recursive: true, mode: 0o700 });
      for (const { file, script, sourceSum } of unsaved) {
        const code = script.createCachedData();
        const sum = Buffer.alloc(SUM_BYTES);
        sum.writeUInt32LE(crc32(code, sourceSum));
        await writeFile(file, [sum, code], { mode: 0o600 });
      }
    } catch {
      // With a full or read-only disk the next run compiles again.
    }
  }
}

/**
 * `readFileSync` puts small files into Node's pool of buffers. Each small constant that a chunk
 * allocates there would then keep a slab of 64 KiB alive, full of files that are no longer needed.
 */
function readUnpooled(file: string): Buffer {
  const descriptor = openSync(file, 'r');
  try {
    const bytes = Buffer.allocUnsafeSlow(fstatSync(descriptor).size);
    let length = 0;
    while (length < bytes.length) {
      const read = readSync(descriptor, bytes, length, bytes.length - length, length);
      if (read === 0) break;
      length += read;
    }
    return bytes.subarray(0, length);
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Returns the cached code, or undefined if the file is missing, belongs to a different source, is
 * damaged, or is still being written.
 */
function readCode(file: string, sourceSum: number): Buffer | undefined {
  // At a first start hundreds of files are missing, and an exception for each would delay the start.
  if (!existsSync(file)) return undefined;
  try {
    const bytes = readUnpooled(file);
    const code = bytes.subarray(SUM_BYTES);
    return bytes.readUInt32LE() === crc32(code, sourceSum) ? code : undefined;
  } catch {
    return undefined;
  }
}
