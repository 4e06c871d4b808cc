/** The targets of the manual's prometheus.yml, as promtool resolves them. Nothing is scraped. */

import { execFile } from 'node:child_process';
import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import t from 'tap';
import { ROLE_LABEL } from '../../../agents/common/node-role.ts';
import { testdir } from '../../support/testdir.ts';

const DOCS = new URL('../../../docs/operate/monitoring/', import.meta.url);
const ROLES = ['replica', 'worker', 'untrusted-worker'];

t.test("metrics: prometheus.yml scrapes a worker's kubelet, but not its API port", async (t) => {
  const cwd = testdir(t);
  await copyFile(new URL('prometheus.yml', DOCS), `${cwd}/prometheus.yml`);
  const manual = await readFile(new URL('README.md', DOCS), 'utf8');
  const [, template = ''] = /\{range \.items\[\*\]\}(.*?)\{end\}/s.exec(manual) ?? [];
  const entryOf = (role: string) =>
    template
      .replace(/\{\.status.*Port\}/, `${role}.invalid:10250`)
      .replace('{.metadata.name}', role)
      .replace(`{.metadata.labels.${ROLE_LABEL.replaceAll('.', '\\.')}}`, role);
  await writeFile(`${cwd}/nodes.yml`, ROLES.map(entryOf).join(''));
  const targetsOf = async (job: string) => {
    const words = ['check', 'service-discovery', '--timeout=2s', 'prometheus.yml', job];
    const { stdout } = await promisify(execFile)('promtool', words, { cwd });
    const targets: { labels: Record<string, string> | null }[] = JSON.parse(stdout);
    return targets.flatMap(({ labels }) => labels?.['__address__'] ?? []).sort();
  };
  t.strictSame(await Promise.all(['apiserver', 'kubelet'].map(targetsOf)), [
    ['replica.invalid:6443'],
    ROLES.map((role) => `${role}.invalid:10250`).sort(),
  ]);
});
