/** The watch of the manifests folder, on the real file system. */

import { mkdir, rename, symlink, writeFile } from 'node:fs/promises';
import t from 'tap';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { watchManifests } from '../../../../agents/node/manifests/folder.ts';
import type { FolderFile } from '../../../../agents/node/manifests/folder-file.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { systemClock as clock } from '../../../../src/lib/clock.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { testdir } from '../../../support/testdir.ts';
import { agentDeps } from '../common/agent-deps.ts';

t.test(
  'manifests folder: follows its creation, links, .skip files and its replacement',
  async (t) => {
    const top = testdir(t, {
      target: 'linked',
      first: { 'a.yaml': 'a', '.hidden.yaml': '', 'a.yaml~': '', sub: { 'b.json': 'b' } },
      second: { 'c.yml': 'c' },
    });
    const root = `${top}/etc/manifests`;
    let seen: string | undefined;
    const listener = (files: readonly FolderFile[]) => {
      seen = files
        .map((file) => `${file.path}=${file.skipped ? 'skipped' : file.content}`)
        .join(' ');
    };
    const deps = agentDeps(t, { client: new FakeInformers().client, clock }, 'n1');
    await nodeAgent(deps, { name: 'manifests' }, (agent) =>
      watchManifests(agent, root, listener),
    ).start();
    const sees = (text: string) =>
      t.resolves(waitUntil(text, async () => seen === text, { deadlineMs: 10_000 }));
    await sees('');
    await symlink(`${top}/target`, `${top}/first/l.yaml`);
    await symlink('..', `${top}/first/sub/cycle`);
    await mkdir(`${top}/etc`);
    await rename(`${top}/first`, root);
    await sees('a.yaml=a l.yaml=linked sub/b.json=b');
    await writeFile(`${top}/target`, 'new');
    await sees('a.yaml=a l.yaml=new sub/b.json=b');
    await writeFile(`${root}/sub/b.json.skip`, '');
    await sees('a.yaml=a l.yaml=new sub/b.json=skipped');
    await rename(root, `${top}/first`);
    await rename(`${top}/second`, root);
    await sees('c.yml=c');
  },
);
