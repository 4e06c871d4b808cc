/** `npm install -g` of the tarball and of a git URL, with the machine's own Node. */

import { readdir, readFile, readlink } from 'node:fs/promises';
import t from 'tap';
import { runTool } from '../../scripts/lib/package/stage.ts';
import { parseDiskCondition } from '../../src/lab/disk-condition.ts';
import { LabCluster, labDown } from '../../src/lab/index.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { VERSION } from '../../src/lib/version.ts';
import { deadLinks } from '../support/markdown.ts';
import { claimLab } from './support/claim.ts';
import { waitFor } from './support/cluster.ts';
import {
  installFromGit,
  installTarball,
  MACHINE_PATH,
  newPrefix,
  npmGlobal,
} from './support/npm-install.ts';

const LAB = 't-npm';
const prefix = newPrefix();
const installed = `${prefix}/lib/node_modules/skein`;
const skein = (...args: string[]): Promise<string> =>
  runTool(`${prefix}/bin/skein`, args, { PATH: MACHINE_PATH, NODE_COMPILE_CACHE: '' });

t.setTimeout(0);

await t.test(
  'tarball: the installed program runs, and has its licences',
  { timeout: 0 },
  async (t) => {
    await installTarball(prefix);
    t.equal(await skein('--version'), `${VERSION}\n`);
    const licenses = await readFile(`${installed}/dist/THIRD-PARTY-LICENSES`, 'utf8');
    t.match(licenses, /==== pino \S+ \(MIT\)[^=]+Permission is hereby granted/);
    t.strictSame(deadLinks(installed, 'README.md'), [], 'the manual is beside the README');
  },
);

await t.test('tarball: a stack names file and line of the source', { timeout: 0 }, async (t) => {
  const source = await readFile(new URL('../../src/cli/node-commands.ts', import.meta.url), 'utf8');
  const line = source.split('\n').findIndex((text) => text.includes('serviceUnit)(PROGRAM)')) + 1;
  const faults = {
    caught: 'throw(Error())',
    uncaught: 'Promise.reject(Error())',
  };
  for (const [name, fault] of Object.entries(faults)) {
    const NODE_OPTIONS = `--import=data:text/javascript,process.stdout.write=()=>{${fault}}`;
    const failing = runTool(`${prefix}/bin/skein`, ['service'], { NODE_OPTIONS });
    await t.rejects(failing, new RegExp(`\\(src/cli/node-commands.ts:${line}\\)`), name);
  }
});

await t.test('git URL: it gives the same code, which runs a lab', { timeout: 0 }, async (t) => {
  // The names contain a hash of the content.
  const chunks = await readdir(`${installed}/dist/lib`);
  await npmGlobal(prefix, 'uninstall', 'skein');
  await installFromGit(prefix);
  t.strictSame(await readdir(`${installed}/dist/lib`), chunks);
  await claimLab(LAB);
  const end = () => labDown(LAB, () => {});
  await end();
  t.teardown(end);
  await skein('lab', 'up', `--name=${LAB}`, '--nodes=1', '--faults');
  const lab = await LabCluster.open(LAB);
  const pid = await lab.pid('node1');
  t.match(await readlink(`/proc/${pid}/exe`), `${installed}/node_modules/node-linux-`);
  t.match(
    await readFile(`/proc/${pid}/maps`, 'utf8'),
    `${installed}/node_modules/@msgpackr-extract`,
  );
  const kubectl = [`--kubeconfig=${lab.kubeconfig}`, `--cache-dir=${prefix}/kubectl`];
  t.match(
    await runCommand('kubectl', [...kubectl, 'explain', 'pod.spec.hostname']),
    'hostname of the Pod',
  );
  await lab.disk('node1', parseDiskCondition('failing'));
  await lab.tryOnHost('node1', [`${prefix}/bin/skein`, 'token', 'create']);
  const stack = await waitFor(
    'a stack in the log',
    async () =>
      /"stack":".*/.exec(await readFile(`${lab.directory('node1')}/skein.log`, 'utf8'))?.[0],
  );
  t.match(stack, /[ (]src\/[\w/-]+\.ts:\d+/);
  await skein('lab', 'down', `--name=${LAB}`);
});

await t.test('uninstall: the program goes, with its compiled code', { timeout: 0 }, async (t) => {
  t.not((await readdir(`${installed}/dist/node_modules/.cache/compile`)).length, 0);
  await npmGlobal(prefix, 'uninstall', 'skein');
  t.strictSame(
    [...(await readdir(`${prefix}/lib/node_modules`)), ...(await readdir(`${prefix}/bin`))],
    [],
  );
});
