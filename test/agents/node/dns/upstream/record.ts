/**
 * Records CoreDNS's answers: `node test/agents/node/dns/upstream/record.ts COREDNS KUBECONFIG`. The
 * cluster needs the Service ranges of `skein lab up --ip-families dual`, and keeps the objects.
 */

import { spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { stringify } from 'yaml';
import { queryDns } from '../../../../../scripts/lib/dns-client.ts';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { OBJECTS, QUESTIONS, RECORDING, summary } from './cases.ts';

const [program = 'coredns', kubeconfig = ''] = process.argv.slice(2);
const at = { server: '127.0.0.1', port: 15_353 };

const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: OBJECTS });
await runCommand('kubectl', ['--kubeconfig', kubeconfig, 'apply', '-f', '-'], { input });
const coredns = spawn(program, ['-conf', 'stdin'], { stdio: ['pipe', 'inherit', 'inherit'] });
coredns.stdin.end(`.:${at.port} {
  bind ${at.server}
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig ${kubeconfig}
    pods verified
  }
}`);
try {
  await waitUntil('CoreDNS', async () => (await queryDns(QUESTIONS[0] ?? '', at)).answers[0]);
  const answers: Record<string, string> = {};
  for (const question of QUESTIONS) answers[question] = summary(await queryDns(question, at));
  const [version] = (await runCommand(program, ['-version'])).split('\n');
  await writeFile(
    RECORDING,
    `# Recorded from ${version} by record.ts.\n${stringify(answers, { lineWidth: 0 })}`,
  );
} finally {
  coredns.kill();
}
