/**
 * Measures how many folders of the given git repositories a GitRepository accepts unchanged.
 * docs/reference/repositories.md describes the method. Needs root, and uses no network.
 *
 *     node scripts/measure-repositories.ts [--folder PATH]... REPOSITORY...
 */

import { parseArgs } from 'node:util';
import { deployedFolders } from './lib/repositories/deployed-folders.ts';
import { judgeFolder, openHead, type Verdict } from './lib/repositories/judge-folder.ts';

const { values, positionals } = parseArgs({
  options: { folder: { type: 'string', multiple: true } },
  allowPositionals: true,
});
if (positionals.length === 0) {
  console.error('usage: node scripts/measure-repositories.ts [--folder PATH]... REPOSITORY...');
  process.exit(2);
}

for (const directory of positionals) {
  const { commit, files, openTree } = await openHead(directory);
  const { folders, total } = deployedFolders(files);
  const counts: Record<Verdict['outcome'], number> = { accepted: 0, refused: 0, excluded: 0 };
  for (const folder of values.folder ?? folders) {
    const { outcome, details } = await judgeFolder(openTree(), folder);
    counts[outcome]++;
    console.log([outcome, folder, ...details].join('\t'));
  }
  const summary = Object.entries(counts).map(([outcome, count]) => `${count} ${outcome}`);
  console.log(`# ${directory} at ${commit.slice(0, 10)}: ${total} folders; ${summary.join(', ')}`);
}
