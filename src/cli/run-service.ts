/** `skein up` and `skein join` with --service: systemd runs the node, and the command returns. */

import { existsSync } from 'node:fs';
import { mkdir, readFile, realpath, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseDocument } from 'yaml';
import { callControl, controlSocketPath } from '../control/client.ts';
import { runCommand } from '../lib/command.ts';
import { SkeinError } from '../lib/errors.ts';
import { removePrivateFile, writePrivateFile } from '../lib/private-file.ts';
import { dataPaths } from '../node/disk/data-dir.ts';
import { nodeProcess } from '../node/machine/node-process.ts';
import { type NodeConfig, SETTING_KEYS, variableOf } from '../node/settings/settings.ts';
import { hasSystemd, JOIN_TOKEN_FILE, PROGRAM, serviceUnit } from './service-unit.ts';
import { DEFAULT_CONFIG_FILE, type SettingFlags } from './settings-flags.ts';
import { welcome } from './welcome.ts';

const UNIT = 'skein.service';
const UNIT_FILE = `/etc/systemd/system/${UNIT}`;
/** A start waits for the network and for Docker, a restart for the stop as well. */
const SYSTEMCTL_DEADLINE_MS = 180_000;
const START_DEADLINE_MS = 180_000;
const POLL_MS = 50;

const systemctl = (...args: string[]): Promise<string> =>
  runCommand('systemctl', args, { deadlineMs: SYSTEMCTL_DEADLINE_MS });
const property = async (name: string): Promise<string> =>
  (await systemctl('show', '--value', `--property=${name}`, UNIT)).trim();

/**
 * Saves the given settings, starts the service and enables it. If the node does not start, rejects
 * with its error, and leaves settings and service as they were.
 */
export async function runAsService(
  config: NodeConfig,
  flags: SettingFlags,
  token: string | undefined,
): Promise<void> {
  refuseUnsuited(flags);
  await ensureUnit();
  const servicePid = Number(await property('MainPID'));
  const pid = await nodeProcess(config.dataDir);
  if (pid !== undefined && pid !== servicePid) {
    throw new SkeinError(
      'config-invalid',
      `the node runs outside the service, as process ${pid}; end it first (its containers go on)`,
    );
  }
  if (pid === undefined && servicePid !== 0) {
    throw new SkeinError(
      'config-invalid',
      `${UNIT} is starting, or has another data directory; first: systemctl stop skein`,
    );
  }
  const before = existsSync(DEFAULT_CONFIG_FILE) ? await readFile(DEFAULT_CONFIG_FILE, 'utf8') : '';
  const after = withGivenSettings(before, flags, process.env);
  const isMember = existsSync(dataPaths(config.dataDir).cluster);
  if (token !== undefined && isMember) {
    process.stderr.write('This machine is a member of a cluster already: the token is not used.\n');
  }
  try {
    if (after !== before) await saveSettings(after);
    if (after !== before || pid === undefined) await startService(config.dataDir, token);
  } catch (error) {
    if (after !== before) await saveSettings(before);
    if (pid !== undefined && isMember) await systemctl('start', UNIT);
    throw error;
  }
  // Not earlier: after a reboot, a machine that has not joined would make a cluster of its own.
  await systemctl('enable', UNIT);
  process.stdout.write(
    `The node runs as ${UNIT}, also after a reboot. Its settings: ${DEFAULT_CONFIG_FILE}\n`,
  );
  await welcome(config);
}

/** Returns a configuration file with the settings of flags and variables; its comments stay. Pure. */
export function withGivenSettings(
  text: string,
  flags: SettingFlags,
  environment: NodeJS.ProcessEnv,
): string {
  const document = parseDocument(text);
  let isChanged = false;
  for (const key of SETTING_KEYS) {
    const value = flags[key] ?? (environment[variableOf(key)] || undefined);
    if (value === undefined || String(document.get(key)) === value) continue;
    document.set(key, value);
    isChanged = true;
  }
  return isChanged ? document.toString() : text;
}

function refuseUnsuited(flags: SettingFlags): void {
  if (!hasSystemd()) {
    throw new SkeinError(
      'prerequisite-missing',
      '--service needs systemd, which does not run here; without the flag the node runs in the foreground',
    );
  }
  if (process.getuid?.() !== 0) {
    throw new SkeinError('prerequisite-missing', 'a node needs root; run skein with sudo');
  }
  const file = flags.config ?? (process.env['SKEIN_CONFIG'] || DEFAULT_CONFIG_FILE);
  if (file === DEFAULT_CONFIG_FILE) return;
  throw new SkeinError(
    'config-invalid',
    `the service reads ${DEFAULT_CONFIG_FILE}: copy ${file} there, or use --foreground`,
  );
}

/** Writes the unit if there is none. One of another program, or of release 0.2.0, is refused. */
async function ensureUnit(): Promise<void> {
  const file = await property('FragmentPath');
  if (file === '') {
    await writeFile(UNIT_FILE, serviceUnit(PROGRAM));
    await systemctl('daemon-reload');
    return;
  }
  const unit = await property('ExecStart,Environment');
  if (unit.includes(`path=${PROGRAM} `) && unit.includes(JOIN_TOKEN_FILE)) return;
  throw new SkeinError(
    'config-invalid',
    `${file} is masked or belongs to another installation of Skein: remove it and run "systemctl daemon-reload", or use --foreground`,
  );
}

async function saveSettings(text: string): Promise<void> {
  await mkdir(dirname(DEFAULT_CONFIG_FILE), { recursive: true });
  const file = await realpath(DEFAULT_CONFIG_FILE).catch(() => DEFAULT_CONFIG_FILE);
  await writePrivateFile(file, text);
}

/** Resolves when the node answers. After a failure or Ctrl-C the service is stopped. */
async function startService(dataDir: string, token: string | undefined): Promise<void> {
  const interrupted = new AbortController();
  const interrupt = (): void => interrupted.abort();
  process.once('SIGINT', interrupt);
  await removePrivateFile(JOIN_TOKEN_FILE);
  if (token !== undefined) await writePrivateFile(JOIN_TOKEN_FILE, token);
  try {
    await systemctl('restart', UNIT);
    await waitForNode(dataDir, interrupted.signal);
  } catch (error) {
    // Before the token goes: the next attempt would make a cluster without it.
    await systemctl('stop', UNIT);
    await removePrivateFile(JOIN_TOKEN_FILE);
    throw error;
  } finally {
    process.off('SIGINT', interrupt);
  }
  await removePrivateFile(JOIN_TOKEN_FILE);
}

async function waitForNode(dataDir: string, signal: AbortSignal): Promise<void> {
  const [pid, invocation] = await Promise.all([property('MainPID'), property('InvocationID')]);
  const deadline = performance.now() + START_DEADLINE_MS;
  const request = { method: 'GET', path: '/status' } as const;
  while (existsSync(`/proc/${pid}`) && performance.now() < deadline) {
    if (signal.aborted) throw new SkeinError('aborted', 'interrupted');
    if (await callControl(controlSocketPath(dataDir), request).catch(() => undefined)) return;
    await delay(POLL_MS);
  }
  await runCommand('journalctl', ['--sync']);
  const log = await runCommand('journalctl', [
    '--output=cat',
    '--lines=20',
    `_SYSTEMD_INVOCATION_ID=${invocation}`,
  ]);
  const reason = log
    .split(/^skein: /m)
    .at(-1)
    ?.trim();
  throw new SkeinError('command-failed', `the node did not start (journalctl -u skein): ${reason}`);
}
