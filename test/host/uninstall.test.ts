/** `uninstall` and `reset` of a real directory on a fake host: test/e2e/site.test.ts removes real nodes. */

import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { registerHooks } from 'node:module';
import t, { type Test } from 'tap';
import { serveControl } from '../../src/control/server.ts';
import { dataPaths } from '../../src/data-directory/data-dir.ts';
import { ClusterKey } from '../../src/encryption/cluster-key.ts';
import type { UninstallOptions } from '../../src/host/uninstall.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import type { NodeConfig } from '../../src/settings/settings.ts';
import { scratch } from '../support/data-dir.ts';

/** Differences from a member that runs as the service, can leave its cluster, and is confirmed. */
type Case = Partial<UninstallOptions> & {
  /** Fields of the node's file; false for a directory that no node has used. */
  readonly file?: object | false;
  readonly host?: {
    readonly pid?: undefined;
    readonly servicePid?: number | undefined;
    readonly leftovers?: string[];
  };
  readonly risk?: string;
  /** As its status names them; false if it does not answer. */
  readonly workers?: readonly string[] | false;
  /** `unanswered`: it is removed, but the request fails. */
  readonly leave?: 'refused' | 'unanswered';
};

/** Stands for every other module of `src/host`. */
const FAKE_HOST = `data:text/javascript,${encodeURIComponent(`
  export const host = {};
  export const nodeProcess = async () => host.pid, serviceProcess = async () => host.servicePid;
  export const disableService = async () => host.steps.push('disabled');
  export const cleanUpHost = async () => host.leftovers, removeMergedContexts = async () => [];
  export const withRecordedSettings = async (config) => config, usedRuntime = async () => {};
  export const requirePodsRemovable = async () => {}, requirePodsRemoved = async () => {};
  export const stopNodeProcess = async () => {}, waitForExit = async () => {}, removeFaults = async () => {};`)}`;

/** The query gives this test a copy of the module, even if the process has loaded it before. */
function onFakeHost<T>(file: string): Promise<T> {
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      if (!context.parentURL?.endsWith('?fake') || !specifier.startsWith('./'))
        return next(specifier, context);
      if (specifier === './reset.ts') return next('./reset.ts?fake', context);
      return { url: FAKE_HOST, shortCircuit: true };
    },
  });
  const url = new URL(`../../src/host/${file}?fake`, import.meta.url).href;
  return import(url).finally(() => hooks.deregister());
}

const { uninstall } =
  await onFakeHost<typeof import('../../src/host/uninstall.ts')>('uninstall.ts');
const { resetNode } = await onFakeHost<typeof import('../../src/host/reset.ts')>('reset.ts');
const { host } = (await import(FAKE_HOST)) as { host: object };

const member = (name: string) => ({ peer: name, node: name, addresses: [], api: '' });
const TEXTS = 'clusterId clusterCidr serviceCidr node peer caCertificatePem caKeyPem tokenKeyPem';
const NODE_FILE = {
  ...Object.fromEntries(TEXTS.split(' ').map((field) => [field, 'a'])),
  members: ['a', 'b'].map(member),
  founder: true,
  settled: true,
};

async function setUp(t: Test, given: Case) {
  const { file = {}, risk, leave, workers = [] } = given;
  const paths = dataPaths(`${await scratch(t)}/data`);
  const steps: string[] = [];
  Object.assign(host, { pid: 7, servicePid: 7, leftovers: [], steps }, given.host);
  const save = (fields: object) =>
    writeFile(paths.cluster, JSON.stringify({ ...NODE_FILE, ...fields }));
  await mkdir(paths.volumes, { recursive: true });
  if (file) await Promise.all([save(file), writeFile(paths.identity, '')]);
  const routes = {
    'GET /status'() {
      if (!workers) throw new Error('stopping');
      const others = workers.map((node) => ({ node, role: 'untrusted-worker' }));
      return { members: [{ node: 'a', role: 'voter' }, ...others] };
    },
    'GET /leave': () => ({ risk }),
    async 'POST /leave'() {
      if (leave === 'unanswered') await save({ removed: true });
      if (leave) throw new Error('no quorum');
      steps.push('left');
      return {};
    },
  };
  const server = await serveControl(paths.socket, routes, silentLogger);
  t.teardown(() => server.close());
  return { paths, steps, config: { dataDir: paths.root, nodeName: 'a' } as NodeConfig };
}

const DECLINED = {
  confirm: (lines: readonly string[]) => Promise.reject(new Error(lines.join(' '))),
};
const ONLY_REPLICA = { file: { members: [member('a')] }, workers: ['w'] };
const WORKER = {
  file: { role: 'worker', localKey: ClusterKey.generate().toText(), members: [member('b')] },
};
const LEFTOVER = { host: { leftovers: ['a container'] } };

const CASES: Record<string, readonly [Case, steps: string, error?: RegExp]> = {
  'a member leaves first': [{}, 'left disabled deleted'],
  'nothing happens without consent': [DECLINED, '', /Everything in .* is deleted/],
  '--keep-data keeps the membership too': [{ keepData: true }, 'disabled'],
  "a volume's only copy in sync stays": [
    { risk: 'the last copy' },
    '',
    /nothing was deleted: the last copy; --force/,
  ],
  '--force deletes that copy': [{ risk: 'the last copy', force: true }, 'left disabled deleted'],
  'a member that cannot leave stays': [{ leave: 'refused' }, '', /cannot leave/],
  'so does one that does not run': [{ host: { pid: undefined } }, '', /it does not run/],
  '--force deletes a member': [{ leave: 'refused', force: true }, 'disabled deleted'],
  'a removal counts without its answer': [{ leave: 'unanswered' }, 'disabled deleted'],
  'the only node need not leave': [{ file: { members: [member('a')] } }, 'disabled deleted'],
  'nor a removed one': [{ file: { removed: true } }, 'disabled deleted'],
  'nor a superseded one': [{ file: { supersededBy: 'b' } }, 'disabled deleted'],
  'nor one whose file is damaged': [{ file: { members: 0 } }, 'disabled deleted'],
  'the only replica stays for its workers': [
    ONLY_REPLICA,
    '',
    /workers \(w\).*nothing was deleted/,
  ],
  'also while it is stopped': [
    { ...ONLY_REPLICA, workers: false, workersOnDisk: async () => ['x'] },
    '',
    /workers \(x\)/,
  ],
  'and while it runs without answering': [
    { ...ONLY_REPLICA, workers: false },
    '',
    /status answers/,
  ],
  'but not with a damaged log': [
    { ...ONLY_REPLICA, workers: false, host: { pid: undefined } },
    'disabled deleted',
  ],
  '--force leaves the workers behind': [{ ...ONLY_REPLICA, force: true }, 'disabled deleted'],
  'the question names the workers': [
    { ...ONLY_REPLICA, ...DECLINED, keepData: true },
    '',
    /only replica: its workers \(w\) are cut off/,
  ],
  'unknown workers are not taken for none': [
    { ...ONLY_REPLICA, ...DECLINED, workers: false },
    '',
    /any workers are cut off/,
  ],
  'a worker is not warned of the quorum': [{ ...WORKER, ...DECLINED }, '', /drain a Everything/],
  'nor told to recover its replica': [{ ...WORKER, leave: 'refused' }, '', /remove a" on b$/],
  'a leftover keeps the directory': [LEFTOVER, 'left disabled', /is kept: fix the above/],
  '--force passes over a leftover': [{ ...LEFTOVER, force: true }, 'left disabled deleted'],
  'a directory of no node stays': [{ file: false, force: true }, 'disabled'],
  'a service with another data directory is not stopped unasked': [
    { ...DECLINED, file: false },
    '',
    /no node in .*skein.service is stopped/,
  ],
  'the service of another node stays': [
    { host: { servicePid: 8 }, isDefaultNode: false },
    'left deleted',
  ],
  'a service is known by its process': [{ isDefaultNode: false }, 'left disabled deleted'],
  'or by its settings': [{ host: { servicePid: 8 } }, 'left disabled deleted'],
  'there may be no service': [{ host: { servicePid: undefined } }, 'left deleted'],
};

for (const [claim, [given, expected, error = /^$/]] of Object.entries(CASES)) {
  t.test(`uninstall: ${claim}`, async (t) => {
    const { paths, steps, config } = await setUp(t, given);
    const usual = {
      keepData: false,
      force: false,
      isDefaultNode: true,
      async confirm() {},
      report() {},
      workersOnDisk: () => Promise.reject(new Error('damaged')),
    };
    t.match(await uninstall(config, { ...usual, ...given }).then(() => '', messageOf), error);
    if (!existsSync(paths.volumes)) steps.push('deleted');
    t.equal(steps.join(' '), expected);
  });
}

t.test('reset: a directory that no node has used is refused', async (t) => {
  const { paths, config } = await setUp(t, { file: false });
  await t.rejects(resetNode(config, silentLogger), /is no data directory of a node/);
  t.ok(existsSync(paths.volumes));
});

t.test('reset: --keep-pods deletes the membership, and keeps the volumes', async (t) => {
  const { paths, config } = await setUp(t, {});
  const other = `${paths.root}/other`;
  await mkdir(other);
  await resetNode(config, silentLogger, { keepPods: true });
  t.strictSame([paths.cluster, other, paths.volumes].map(existsSync), [false, false, true]);
});
