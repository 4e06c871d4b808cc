/**
 * The servers outside the site: SFTP for its backups, and a webhook for its alerts. They listen on
 * the lab's gateway, which no fault reaches, and end with the lab.
 */

import { randomUUID } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { launch } from '../../src/lab/launch.ts';
import type { LabPlan } from '../../src/lab/plan.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { exists } from '../../src/lib/missing-files.ts';
import { waitFor } from '../e2e/support/cluster.ts';
import { prepareSftp } from '../support/sftp-server.ts';

const SFTP_PORT = 2222;
const WEBHOOK_PORT = 9000;
const WEBHOOK = fileURLToPath(new URL('./observer/webhook.ts', import.meta.url));

/** Starts the servers that do not run. Resolves with the Bundle's values that lead to them. */
export async function ensureOffice({ dir, subnets, switchNetns }: LabPlan) {
  const address = subnets[0]?.gateway ?? '';
  const office = `${dir}/office`;
  const enter = `--net=/run/netns/${switchNetns}`;
  const ensure = async (what: string, port: number, command: readonly string[]) => {
    const listens = async () =>
      (await runCommand('nsenter', [enter, 'ss', '-Hltn', `sport = ${port}`])) !== '';
    if (await listens()) return;
    const logFile = `${office}/${what}.log`;
    await launch({ what, program: 'nsenter', args: [enter, ...command], logFile });
    await waitFor(`the server of ${logFile} to listen`, listens);
  };
  await mkdir(office, { recursive: true, mode: 0o700 });
  const { command, url, credentials } = await prepareSftp(office, address, SFTP_PORT);
  await ensure('sftp', SFTP_PORT, command);
  const alertsFile = `${office}/alerts.log`;
  await writeFile(alertsFile, '', { flag: 'a' });
  const webhook = [process.execPath, WEBHOOK, address, `${WEBHOOK_PORT}`, alertsFile];
  await ensure('webhook', WEBHOOK_PORT, webhook);
  const RESTIC_PASSWORD = await passwordIn(`${office}/backup-password`);
  return {
    alerts: `http://${address}:${WEBHOOK_PORT}/`,
    backups: { url, credentials: { ...credentials, RESTIC_PASSWORD } },
    password: await passwordIn(`${office}/database-password`),
  };
}

async function passwordIn(file: string): Promise<string> {
  if (!(await exists(file))) await writeFile(file, randomUUID(), { mode: 0o600 });
  return readFile(file, 'utf8');
}
