/** Records CoreDNS's answers: `node test/agents/node/dns/upstream/record-corefiles.ts COREDNS`. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { stringify } from 'yaml';
import { queryDns } from '../../../../../scripts/lib/dns-client.ts';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { summary } from './cases.ts';
import { COREFILE_RECORDING, COREFILES, corefileOf, startServers } from './corefiles.ts';

const [program = 'coredns'] = process.argv.slice(2);
const at = { server: '127.0.0.1', port: 15_353 };

const stopServers = await startServers();
const recording: Record<string, Record<string, string>> = {};
for (const [name, scenario] of Object.entries(COREFILES)) {
  const coredns = spawn(program, ['-conf', 'stdin'], { stdio: ['pipe', 'ignore', 'inherit'] });
  const exit = once(coredns, 'exit');
  coredns.stdin.end(corefileOf(scenario, at.port, `bind ${at.server}`));
  try {
    await waitUntil(`CoreDNS with "${name}"`, () => queryDns('ready.example A', at));
    const answers: Record<string, string> = {};
    for (const question of scenario.questions) {
      answers[question] = summary(await queryDns(question, at));
    }
    recording[name] = answers;
  } finally {
    coredns.kill();
    await exit;
  }
}
stopServers();
const [version] = (await runCommand(program, ['-version'])).split('\n');
const text = stringify(recording, { lineWidth: 0 });
await writeFile(COREFILE_RECORDING, `# Recorded from ${version} by record-corefiles.ts.\n${text}`);
