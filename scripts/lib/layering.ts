/**
 * The import rules of raft/, src/ and agents/ (docs/dev/code-layout.md, "Imports"). The gate
 * (`npm run check`) fails on:
 *
 * - an import between layers that MAY_IMPORT does not list, or an unused entry in MAY_IMPORT;
 * - an import of a controller or node agent by another one, or by their common code;
 * - an import between agents/cluster/ and agents/node/, or of either by agents/common/;
 * - an import of a feature by the core, except that the entry point imports the list of features;
 * - an import by a feature of a core file that is not in its folder's public.json, or an entry
 *   there that does not exist or that no feature imports (surfaces.ts);
 * - an import of one feature by another, unless the importer lists it in `needs` and imports its
 *   index.ts;
 * - an import of a container runtime's adapter, or of dockerode, from outside the runtimes' folder,
 *   and of one adapter by the other;
 * - any package in raft/, and libp2p outside src/mesh/;
 * - a connection that is opened outside src/lib/outbound/, unless ways-out.ts lists the file;
 * - a directory tree that is removed other than by `removeTree` (tree-removals.ts);
 * - in code that runs in a browser: an import of Node's modules, or of anything but types from
 *   other code;
 * - a cycle among the files and subfolders of any folder, `import type` and `import()` included.
 *   This rule also applies to scripts/.
 */

import { readdir, readFile } from 'node:fs/promises';
import { dirname, join, relative, resolve } from 'node:path';
import {
  type CoreImport,
  readSurfaces,
  staleEntries,
  type Violation,
  whyPrivate,
} from './surfaces.ts';
import { ownRemovalIn } from './tree-removals.ts';
import { OUTBOUND, OWN_CONNECTIONS, ownConnectionIn } from './ways-out.ts';

/** Each layer with the layers it may import, besides itself. */
export const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  raft: [],
  'src/lib': [],
  'src/contracts': ['src/lib'],
  'src/faults': ['src/lib'],
  'src/health': ['src/lib', 'src/contracts'],
  'src/actors': ['src/lib', 'src/mesh'],
  'src/mesh': ['raft', 'src/lib', 'src/contracts'],
  'src/consensus': ['raft', 'src/lib', 'src/mesh', 'src/actors', 'src/encryption'],
  'src/encryption': ['src/lib'],
  'src/store': ['src/lib', 'src/consensus', 'src/encryption'],
  'src/resources': ['src/lib'],
  'src/api': ['src/lib', 'src/contracts', 'src/store', 'src/resources'],
  'src/client': ['src/lib', 'src/store', 'src/resources', 'src/api'],
  agents: ['src/lib', 'src/contracts', 'src/faults', 'src/actors', 'src/client', 'src/resources'],
  'src/control': ['src/lib'],
  'src/diagnostics': [
    'src/lib',
    'src/contracts',
    'src/mesh',
    'src/actors',
    'src/consensus',
    'src/resources',
    'src/api',
    'src/client',
    'src/control',
    'agents',
  ],
  'src/settings': ['src/lib', 'src/resources', 'src/api', 'agents'],
  'src/data-directory': ['src/lib', 'src/encryption', 'src/store'],
  'src/membership': [
    'src/lib',
    'src/contracts',
    'src/mesh',
    'src/actors',
    'src/consensus',
    'src/encryption',
    'src/store',
    'src/resources',
    'src/api',
    'src/client',
    'agents',
    'src/control',
    'src/settings',
    'src/data-directory',
  ],
  'src/workers': [
    'src/lib',
    'src/contracts',
    'src/mesh',
    'src/actors',
    'src/consensus',
    'src/store',
    'src/resources',
    'src/api',
    'src/client',
    'agents',
    'src/control',
    'src/data-directory',
    'src/membership',
  ],
  'src/rotation': [
    'raft',
    'src/lib',
    'src/mesh',
    'src/actors',
    'src/consensus',
    'src/encryption',
    'src/store',
    'src/api',
    'src/control',
    'src/data-directory',
    'src/membership',
  ],
  'src/recovery': [
    'raft',
    'src/lib',
    'src/mesh',
    'src/consensus',
    'src/encryption',
    'src/store',
    'src/resources',
    'src/api',
    'src/control',
    'src/settings',
    'src/data-directory',
    'src/membership',
    'src/rotation',
  ],
  'src/host': [
    'src/lib',
    'src/contracts',
    'src/faults',
    'src/consensus',
    'src/store',
    'src/resources',
    'agents',
    'src/control',
    'src/settings',
    'src/data-directory',
    'src/membership',
  ],
  'src/extension': [
    'src/lib',
    'src/contracts',
    'src/faults',
    'src/mesh',
    'src/actors',
    'src/consensus',
    'src/encryption',
    'src/store',
    'src/resources',
    'src/api',
    'src/client',
    'agents',
    'src/control',
    'src/diagnostics',
    'src/settings',
    'src/data-directory',
    'src/membership',
  ],
  'src/node': [
    'src/extension',
    'src/lib',
    'src/contracts',
    'src/health',
    'src/mesh',
    'src/actors',
    'src/consensus',
    'src/encryption',
    'src/store',
    'src/rotation',
    'src/resources',
    'src/api',
    'src/client',
    'agents',
    'src/control',
    'src/diagnostics',
    'src/settings',
    'src/data-directory',
    'src/membership',
    'src/workers',
    'src/recovery',
    'src/host',
  ],
  'src/witness': [
    'src/extension',
    'src/actors',
    'src/lib',
    'src/contracts',
    'src/health',
    'src/mesh',
    'src/consensus',
    'src/control',
    'src/settings',
    'src/data-directory',
    'src/membership',
    'src/host',
  ],
  'src/console': ['src/contracts', 'src/resources'],
  'src/lab/hollow': [
    'src/lib',
    'src/mesh',
    'src/actors',
    'src/consensus',
    'src/store',
    'src/resources',
    'src/client',
    'agents',
    'src/control',
    'src/data-directory',
    'src/membership',
    'src/workers',
  ],
  'src/lab': ['src/lib', 'src/faults', 'agents', 'src/control', 'src/lab/hollow'],
  'src/sandbox': [
    'src/lib',
    'src/contracts',
    'src/health',
    'src/api',
    'agents',
    'src/control',
    'src/settings',
    'src/data-directory',
    'src/node',
    'src/lab/hollow',
    'src/lab',
  ],
  'src/cli': [
    'src/extension',
    'src/lib',
    'src/contracts',
    'src/actors',
    'src/resources',
    'src/api',
    'src/control',
    'src/diagnostics',
    'src/settings',
    'src/data-directory',
    'src/recovery',
    'src/host',
    'src/node',
    'src/witness',
    'src/lab',
    'src/sandbox',
  ],
  'src/features': [
    'src/extension',
    'src/lib',
    'src/contracts',
    'src/faults',
    'src/mesh',
    'src/actors',
    'src/consensus',
    'src/encryption',
    'src/store',
    'src/resources',
    'src/api',
    'src/client',
    'agents',
    'src/control',
    'src/diagnostics',
    'src/settings',
    'src/data-directory',
    'src/membership',
    'src/workers',
    'src/recovery',
    'src/host',
    'src/witness',
    'src/cli',
    'src/console',
  ],
};

/** The list of features, and the only file that imports it. */
const FEATURE_LIST = 'src/features/index.ts';
const ENTRY_POINT = 'src/cli/main.ts';

/** The container runtimes. Each adapter is a subfolder, and the other files are for both. */
const RUNTIMES = 'agents/node/pods/runtime/';
const ADAPTER = new RegExp(`^${RUNTIMES}(docker|containerd)/`);

/** Folders outside the product. They may import everything, and no layer imports them. */
const TOP = ['scripts/', 'test/'];

const IN_BROWSER = /^src\/(console|features\/[\w-]+\/(console|plots))\//;

const COMMAND_CODE = /^src\/(cli|features\/([\w-]+\/cli|import))\//;
const API_CLIENT = 'src/cli/api/';
/** Starting kubectl, a raw request through kubectl, or an HTTP client. */
const OWN_API_CALL =
  /(?:Command|Program|spawn|execFile)(?:Sync)?\(\s*'kubectl'|'--raw\b|'node:http[s2]?'|node-http\.ts|(?<![.#\w])fetch\(/;

/** The mesh and the actor runtime carry declared messages. No other code uses the mesh's requests. */
const MESSAGE_CARRIERS = /^src\/(mesh|actors\/messages)\//;
const RAW_REQUEST = /\b\w*[mM]esh\s*\.(?:serve|request)\(/;

const IMPORT =
  /^\s*(?:import|export)\b[^'"]*?from\s*['"]([^'"]+)['"]|import\(\s*['"]([^'"]+)['"]\s*\)|^\s*import\s+['"]([^'"]+)['"]/gm;

/** The layer of a path relative to the repository, or undefined for a part that may import everything. */
function layerOf(path: string): string | undefined {
  const layer = Object.keys(MAY_IMPORT).find((name) => path.startsWith(`${name}/`));
  if (layer || TOP.some((name) => path.startsWith(name))) return layer;
  throw new Error(`${path} lies in no layer of scripts/lib/layering.ts; give it a place there`);
}

/**
 * Returns `agents/cluster/scheduler` for a file below it, and undefined for common code. A registry
 * (`agents/cluster/index.ts`) counts as an agent of its own.
 */
function agentOf(path: string): string | undefined {
  const parts = path.split('/');
  return parts[1] === 'common' || parts[2] === 'common' ? undefined : parts.slice(0, 3).join('/');
}

const featureOf = (path: string): string | undefined =>
  /^src\/features\/([\w-]+)\//.exec(path)?.[1];

/** Why `file` may not import `target` in src/features/. `needs`: what the file's feature declares. */
function whyFeatureForbidden(
  file: string,
  target: string,
  needs: readonly string[],
): string | undefined {
  const [from, to] = [featureOf(file), featureOf(target)];
  if (to === undefined)
    return file === ENTRY_POINT ? undefined : `only ${ENTRY_POINT} imports the list of features`;
  if (from === to) return undefined;
  if (file === FEATURE_LIST && target === `src/features/${to}/feature.ts`) return undefined;
  if (from === undefined) return 'the core imports no feature';
  if (!needs.includes(to)) return `add ${to} to the needs of src/features/${from}/feature.ts`;
  return target === `src/features/${to}/index.ts` ? undefined : `import ${to} from its index.ts`;
}

/** Why `file` may not import code of `adapter`, or undefined when it may. */
function whyAdapterForbidden(file: string, adapter: string): string | undefined {
  if (!file.startsWith(RUNTIMES)) return `reach ${adapter} through a file directly in ${RUNTIMES}`;
  const own = ADAPTER.exec(file)?.[1] ?? adapter;
  return own === adapter ? undefined : `what both adapters share belongs in ${RUNTIMES}`;
}

/** The names in `needs` of the declaration of the feature that `file` belongs to. */
async function needsOf(root: string, file: string): Promise<readonly string[]> {
  const declaration = join(root, `src/features/${featureOf(file)}/feature.ts`);
  const text = await readFile(declaration, 'utf8').catch(() => '');
  return /needs: \[([^\]]*)\]/.exec(text)?.[1]?.match(/[\w-]+/g) ?? [];
}

/** Why `file` may not import `target` (both relative to the repository), or undefined when it may. */
export function whyForbidden(
  file: string,
  target: string,
  needs: readonly string[] = [],
): string | undefined {
  const from = layerOf(file);
  if (from === undefined) return undefined;
  const adapter = ADAPTER.exec(target)?.[1];
  if (adapter) return whyAdapterForbidden(file, adapter);
  const to = layerOf(target);
  if (to === 'src/features') return whyFeatureForbidden(file, target, needs);
  if (to === undefined || (to === 'src/cli' && from !== to && from !== 'src/features'))
    return `${from} may not import ${target}: it composes the layers`;
  if (from !== to && !MAY_IMPORT[from]?.includes(to)) return `${from} may not import ${to}`;
  const isRegistry = /^agents\/(cluster|node)\/index\.ts$/.test(file);
  if (from !== 'agents' || to !== 'agents' || isRegistry) return undefined;
  const half = target.split('/')[1];
  if (half !== 'common' && half !== file.split('/')[1])
    return 'what controllers and node agents share belongs in agents/common';
  const agent = agentOf(target);
  return agent === undefined || agent === agentOf(file) ? undefined : 'no agent imports another';
}

/** Why `file` may not import the package `name`, or undefined when it may. */
export function whyPackageForbidden(file: string, name: string): string | undefined {
  if (file.startsWith('raft/')) return 'raft imports nothing';
  if (IN_BROWSER.test(file) && name.startsWith('node:')) return 'the console runs in a browser';
  if (/^docker(ode|-modem)\b/.test(name)) return whyAdapterForbidden(file, 'docker');
  if (name === 'koffi' && file !== 'src/lib/linux/ffi.ts')
    return 'import koffi from src/lib/linux/ffi.ts';
  const isMisplaced = name.includes('libp2p') && !file.startsWith('src/mesh/');
  return isMisplaced ? 'only src/mesh imports libp2p' : undefined;
}

/** Why `statement` must be an `import type`, or undefined when it need not or is one. */
function whyOnlyTypes(file: string, target: string, statement: string): string | undefined {
  if (!IN_BROWSER.test(file) || IN_BROWSER.test(target)) return undefined;
  const isOfTypes = /^\s*(import|export) type\b/.test(statement);
  return isOfTypes ? undefined : 'the console imports only types from other layers';
}

/** Returns the code by which a command's source `text` bypasses the shared client, if it has any. */
export function ownApiCallIn(file: string, text: string): string | undefined {
  if (!COMMAND_CODE.test(file) || file.startsWith(API_CLIENT)) return undefined;
  return OWN_API_CALL.exec(text)?.[0];
}

/** Reports a request between nodes that is not a declared message. */
export function rawRequestIn(file: string, text: string): Violation | undefined {
  const code = MESSAGE_CARRIERS.test(file) ? undefined : RAW_REQUEST.exec(text)?.[0];
  const why = 'declare a message, and use inbox.serve and askPeer; see src/actors/README.md';
  return code === undefined ? undefined : { file, imports: code, why };
}

/**
 * Reports a file that opens its own connections but is not listed in ways-out.ts, or that is listed
 * there but opens none.
 */
export function wayOutIn(file: string, text: string): Violation | undefined {
  if (file.startsWith(OUTBOUND) || IN_BROWSER.test(file)) return undefined;
  const code = ownConnectionIn(text);
  if ((code !== undefined) === file in OWN_CONNECTIONS) return undefined;
  const why = code
    ? `use the client in ${OUTBOUND}; if the server is never outside the cluster, list the file in scripts/lib/ways-out.ts`
    : 'unused: remove it from scripts/lib/ways-out.ts';
  return { file, imports: code ?? 'no client', why };
}

type Import = { readonly file: string; readonly target: string };

/**
 * Returns the two siblings (files or whole folders with the same parent) that an import connects.
 * Checking these edges is enough, because every cycle of files is also a cycle of siblings in the
 * deepest folder that contains them all.
 */
function edgeOf({ file, target }: Import): readonly [string, string] | undefined {
  const from = file.split('/');
  const to = target.split('/');
  const fork = from.findIndex((part, index) => part !== to[index]);
  // Ignore imports between top-level folders. src/ and agents/ are not layers themselves, and
  // MAY_IMPORT orders the folders in them.
  if (fork < 1) return undefined;
  return [from.slice(0, fork + 1).join('/'), to.slice(0, fork + 1).join('/')];
}

/** Returns the imports that form one cycle, or undefined if there is none. */
export function cycleIn(imports: readonly Import[]): readonly Import[] | undefined {
  const next = new Map<string, Map<string, Import>>();
  for (const one of imports) {
    const edge = edgeOf(one);
    if (edge === undefined) continue;
    const [a, b] = edge;
    const known = next.get(a) ?? new Map<string, Import>();
    if (!known.has(b)) known.set(b, one);
    next.set(a, known);
  }
  const done = new Set<string>();
  const walk = (
    folder: string,
    path: readonly string[],
    way: readonly Import[],
  ): readonly Import[] | undefined => {
    const start = path.indexOf(folder);
    if (start >= 0) return way.slice(start);
    if (done.has(folder)) return undefined;
    for (const [to, one] of next.get(folder) ?? []) {
      const cycle = walk(to, [...path, folder], [...way, one]);
      if (cycle !== undefined) return cycle;
    }
    done.add(folder);
    return undefined;
  };
  for (const folder of next.keys()) {
    const cycle = walk(folder, [], []);
    if (cycle !== undefined) return cycle;
  }
  return undefined;
}

/** Every TypeScript file below `folder`, relative to `root`. */
export async function* sources(root: string, folder: string): AsyncGenerator<string> {
  const entries = await readdir(join(root, folder), { withFileTypes: true }).catch(() => []);
  for (const entry of entries) {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) yield* sources(root, path);
    else if (/\.tsx?$/.test(entry.name)) yield path;
  }
}

/** What the source `text` imports, as written. */
export function importsIn(text: string): { specifier: string; statement: string }[] {
  return [...text.matchAll(IMPORT)].map(([statement, from, dynamic, bare]) => ({
    specifier: from ?? dynamic ?? bare ?? '',
    statement,
  }));
}

/** Every import of the repository at `root` that breaks the rule. */
export async function findViolations(root: string): Promise<Violation[]> {
  const violations: Violation[] = [];
  const imports: Import[] = [];
  const surfaces = await readSurfaces(root);
  const coreImports: CoreImport[] = [];
  for (const folder of ['raft', 'src', 'agents']) {
    for await (const file of sources(root, folder)) {
      const text = await readFile(join(root, file), 'utf8');
      const call = ownApiCallIn(file, text);
      if (call) violations.push({ file, imports: call, why: `use the client in ${API_CLIENT}` });
      const wayOut = wayOutIn(file, text);
      if (wayOut) violations.push(wayOut);
      const rawRequest = rawRequestIn(file, text);
      if (rawRequest) violations.push(rawRequest);
      const removal = ownRemovalIn(file, text);
      if (removal) violations.push(removal);
      for (const { specifier, statement } of importsIn(text)) {
        if (!specifier.startsWith('.')) {
          const why = whyPackageForbidden(file, specifier);
          if (why) violations.push({ file, imports: specifier, why });
          continue;
        }
        const target = relative(root, resolve(root, dirname(file), specifier));
        const isAcross = featureOf(target) !== featureOf(file);
        // Leave the entry point's import of the feature list out of the cycle check. The entry
        // point is logically above the features, although they may import its folder, src/cli/.
        if (target !== FEATURE_LIST) imports.push({ file, target });
        const needs = isAcross && featureOf(target) ? await needsOf(root, file) : [];
        let why = whyForbidden(file, target, needs) ?? whyOnlyTypes(file, target, statement);
        if (!why && featureOf(file) && !featureOf(target)) {
          coreImports.push({ target, statement });
          why = whyPrivate(surfaces, { target, statement });
        }
        if (why) violations.push({ file, imports: target, why });
      }
    }
  }
  const why = 'import cycle: move the shared types or code to a file that both sides import';
  const cycle = (cycleIn([...imports, ...(await importsOfScripts(root))]) ?? []).map(
    ({ file, target }) => ({
      file,
      imports: target,
      why,
    }),
  );
  const stale = await staleEntries(root, surfaces, coreImports);
  return [...violations, ...cycle, ...unusedPermissions(imports), ...stale];
}

async function importsOfScripts(root: string): Promise<Import[]> {
  const imports: Import[] = [];
  for await (const file of sources(root, 'scripts')) {
    for (const { specifier } of importsIn(await readFile(join(root, file), 'utf8'))) {
      if (specifier.startsWith('.')) imports.push({ file, target: join(dirname(file), specifier) });
    }
  }
  return imports;
}

function unusedPermissions(imports: readonly Import[]): Violation[] {
  const used = new Set(imports.map(({ file, target }) => `${layerOf(file)} ${layerOf(target)}`));
  return Object.entries(MAY_IMPORT).flatMap(([from, layers]) =>
    layers
      .filter((to) => !used.has(`${from} ${to}`))
      .map((to) => ({ file: from, imports: to, why: 'unused: remove it from MAY_IMPORT' })),
  );
}
