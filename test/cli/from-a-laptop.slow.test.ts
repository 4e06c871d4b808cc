/** The launcher of a checkout in a real shell, with nothing but the kubeconfig of a sandbox. */

import { spawn } from 'node:child_process';
import { mkdir, readFile, realpath, writeFile } from 'node:fs/promises';
import t from 'tap';
import { parse } from 'yaml';
import { type Output, outputOf } from '../../src/lab/cluster.ts';
import { shellQuote } from '../../src/lib/shell-quote.ts';
import { VERSION } from '../../src/lib/version.ts';
import { User } from '../sandbox/user.ts';
import { until } from '../support/until.ts';

t.setTimeout(0);

const SKEIN = shellQuote(await realpath(`${import.meta.dirname}/../../scripts/skein`));
const DEADLINE_MS = 120_000;

const user = await User.create(t);
user.start([]);
const kubeconfig = await user.sandbox('wait', '--timeout=110');
const admin = parse(await readFile(kubeconfig, 'utf8'));
await writeFile(`${user.root}/my config`, JSON.stringify(admin));
admin.users[0].user.as = 'guest';
await writeFile(`${user.root}/guest`, JSON.stringify(admin));

function bash(script: string): Promise<Output> {
  const env = { ...user.env, SKEIN_DATA_DIR: `${user.root}/no-node` };
  return outputOf(spawn('bash', ['-c', script], { env, cwd: user.root }), DEADLINE_MS);
}

const skein = (line: string, file = "'my config'") => bash(`${SKEIN} ${line} --kubeconfig ${file}`);
const kubectl = (line: string) => bash(`kubectl --kubeconfig 'my config' ${line}`);
const json = async (line: string) => JSON.parse((await skein(`${line} -o json`)).stdout);

await t.test('laptop: the commands that list answer in JSON', async (t) => {
  t.match(await json('version'), { clientVersion: VERSION, serverVersion: VERSION });
  t.strictSame(await json('volume deleted'), { volumes: [] });
  t.strictSame(await json('manifests'), { manifests: [] });
  t.match(await json('images'), { nodes: { length: 3 } });
  t.match(await json('actors'), { children: Array });
});

await t.test('laptop: upgrade --check exits with 2 if it cannot check', async (t) => {
  t.match(await skein('upgrade --check'), { code: 0, stdout: /No machine runs an older release/ });
  t.match(await skein('upgrade --check', 'guest'), { code: 2, stderr: /cannot list/ });
  t.match(await skein('upgrade --check --undo'), { code: 2, stderr: /cannot be used with/ });
  t.match(await skein('upgrade --check new.deb'), { code: 2, stderr: /takes no package/ });
  t.match(await skein('upgrade --undo -o json'), { code: 1, stderr: /needs --check/ });
});

await t.test('laptop: an administrator makes changes, and a reader only lists', async (t) => {
  const list = () => skein('image list', 'guest');
  t.match(await list(), { code: 1, stderr: /"guest" cannot list resource "nodes"/ });
  await kubectl('create clusterrole nodes --verb=list --resource=nodes');
  await kubectl('create clusterrolebinding nodes --clusterrole=nodes --user=guest');
  await until(async () => (await list()).code === 0);
  t.match(await skein('volume deleted', 'guest'), { code: 1, stderr: /"replicatedvolumes"/ });

  const change = 'network add-range 10.245.0.0/16';
  t.match(await skein(change, 'guest'), { code: 1, stderr: /needs the role cluster-admin/ });
  t.match(await skein(change), { code: 0 });
  t.match(await kubectl('get --raw /apis/skein.io/v1/podranges'), { stdout: /10\.245\.0\.0/ });
});

await t.test('laptop: the API does not serve the other routes of the control socket', async (t) => {
  for (const path of ['secrets/key', 'kubeconfig', 'tokens']) {
    t.match(await kubectl(`get --raw /skein/v1/commands/${path}`), { code: 1, stderr: /NotFound/ });
  }
  t.match(await skein('backup list'), { stderr: /a sandbox.* has no .*scheduled backups/ });
  t.match(await skein('upgrade a.deb'), { code: 1, stderr: /run this as root on a replica/ });
});

await t.test("laptop: the command in a server's remedy can be pasted", async (t) => {
  const { stderr } = await skein('volume undelete shop/data');
  const remedy = stderr.trim().split('from: ').at(-1) ?? '';
  t.equal(remedy, `${SKEIN} volume deleted --kubeconfig 'my config'`);
  t.match(await bash(remedy), { code: 0 });
  const onPath = await bash(`ln -s ${SKEIN} home/skein; PATH=$HOME:$PATH skein version --help`);
  t.match(onPath.stdout, /^ {2}skein version$/m);
});

await t.test(
  "laptop: Skein's kubectl command gets the kubeconfig, and a user's does not",
  async (t) => {
    t.match(await skein('why --site Bad'), {
      stderr: "kubectl --kubeconfig 'my config' get sites",
    });
    await mkdir(`${user.root}/shop`);
    await writeFile(
      `${user.root}/shop/a.yaml`,
      '{ apiVersion: v1, kind: Secret, metadata: { name: a } }',
    );
    t.match(await skein('fleet apply shop --set @Bad:a=b'), {
      stderr: /; kubectl --kubeconfig 'my config' get sites lists them\n$/,
    });
    await writeFile(`${user.root}/shop/fleet.yaml`, 'kubectl get pods: 1\n');
    t.match(await skein('fleet apply shop'), {
      code: 1,
      stderr: /yaml: kubectl get pods: unknown.*\nTo run a kubectl command of this message, add/,
    });
  },
);

await t.test(
  'laptop: of two meanings a script gets the released one, and a person chooses',
  async (t) => {
    const line = `${SKEIN} backup list --passphrase-file absent`;
    const atTerminal = (answer: string) =>
      bash(`echo ${answer} | script -qec ${shellQuote(line)} /dev/null`);
    // Only the writing of a backup reads the passphrase.
    t.match(await bash(line), { code: 1, stderr: /^skein: .*absent/ });
    t.match(await atTerminal('1'), { stdout: /no Skein process answers/ });
    t.match(await atTerminal('2'), { code: 1, stdout: /skein: .*absent/ });
    t.match(await atTerminal('yes'), { code: 1, stdout: /nothing was chosen/ });
  },
);

await t.test(
  'laptop: at a terminal, the advice of status without a node can be pasted',
  async (t) => {
    const output = await bash(
      `KUBECONFIG= script -qec ${shellQuote(`${SKEIN} status`)} /dev/null </dev/null`,
    );
    t.match(output, { code: 3, stdout: `"${SKEIN} up"` });
  },
);

await t.test('laptop: bash completes the names of nodes and objects', async (t) => {
  const complete = async (line: string, word: string, file = 'my config') => {
    const { stdout, stderr } =
      await bash(`export KUBECONFIG='${file}'; eval "$(${SKEIN} completion bash)"
      COMP_LINE='skein ${line}${word}'; COMP_POINT=\${#COMP_LINE}
      _skein ${SKEIN} '${word}'; echo -n "\${COMPREPLY[*]}"`);
    return stdout + stderr;
  };
  t.equal(await complete('remove ', ''), 'node1 node2 node3');
  t.equal(await complete('why ', 'deploym'), 'deployments');
  t.equal(await complete('why -n default ', 'svc/k'), 'svc/kubernetes');
  t.equal(await complete('logs --namespace=', 'kube-s'), 'kube-system');
  t.equal(await complete('logs ', '', 'guest'), '', 'a refusal is silent');
});

await t.test('laptop: Tab works after a program path that needs quotes', async (t) => {
  await bash(`mkdir 'my & co'; ln -s ${SKEIN} 'my & co/skein'; ${SKEIN} completion bash >rc`);
  for (const path of ["'my & co/skein'", '"my & co/skein"', 'my\\ \\&\\ co/skein', '~/skein']) {
    await writeFile(`${user.root}/keys`, `${path} complet\t fish\nexit\n`);
    const { stdout } = await bash(
      `HOME="$PWD/my & co" script -qec 'bash --rcfile rc -i' /dev/null <keys`,
    );
    t.match(stdout, 'function __skein_complete', path);
  }
});
