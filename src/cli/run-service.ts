/** `skein up` and `skein join` with --service: systemd runs the node, and the command returns. */

import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, readlink, realpath, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { dataPaths } from '../data-directory/data-dir.ts';
import { findLeftovers } from '../host/leftovers.ts';
import { hasSystemd, nodeProcess, SCOPE_DROP_IN } from '../host/node-process.ts';
import { TIMEOUT_MS_MAX } from '../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { removePrivateFile, writePrivateFile } from '../lib/private-file.ts';
import { withSettingsSaved } from '../settings/config-file.ts';
import { DEFAULT_CONFIG_FILE } from '../settings/find-config-file.ts';
import { type NodeConfig, SETTING_KEYS, variableOf } from '../settings/settings.ts';
import { awaitService, type Invocation } from './await-service.ts';
import { say, sayAside } from './output.ts';
import {
  authorityVariablesIn,
  environmentToSave,
  readEnvironmentFile,
  writeEnvironmentFile,
} from './service-environment.ts';
import { settingsOfUsualVariables, warnOfUnusedProxy } from './service-proxy.ts';
import { JOIN_TOKEN_FILE, PROGRAM, serviceUnit } from './service-unit.ts';
import type { SettingFlags } from './settings-flags.ts';
import { welcome } from './welcome.ts';

const UNIT = 'skein.service';
const UNIT_FILE = `/etc/systemd/system/${UNIT}`;
const SYSTEMCTL_DEADLINE_MS = 180_000;
/**
 * How many journal lines to fetch. Far more than are shown, because most may be reports of event
 * loop stalls, which are filtered out.
 */
const JOURNAL_LINES = 200;

const systemctl = (...args: string[]): Promise<string> =>
  runCommand('systemctl', args, { deadlineMs: SYSTEMCTL_DEADLINE_MS });
const property = async (name: string): Promise<string> =>
  (await systemctl('show', '--value', `--property=${name}`, UNIT)).trim();

/**
 * Saves the given settings, starts the service and enables it. If the node fails, rejects with its
 * error, and leaves settings and service as they were. If the start merely stops making progress,
 * rejects with deadline-exceeded and leaves the service starting; running the same command again
 * resumes the wait.
 */
export async function runAsService(
  config: NodeConfig,
  flags: SettingFlags,
  token: string | undefined,
): Promise<void> {
  refuseUnsuited(flags);
  for (const { what, remedy } of await findLeftovers(config))
    sayAside(`warning: ${what}; ${remedy}`);
  await warnOfUnusedProxy(config);
  await ensureUnit();
  const servicePid = Number(await property('MainPID'));
  const pid = await nodeProcess(config.dataDir);
  if (pid !== undefined && pid !== servicePid) {
    throw new SkeinError(
      'config-invalid',
      `the node runs outside the service, as process ${pid}; end it first (its containers go on)`,
    );
  }
  const before = await readIfPresent(DEFAULT_CONFIG_FILE);
  const usual = settingsOfUsualVariables(config, process.env);
  const after = withGivenSettings(before, { ...usual, ...flags }, process.env);
  const variablesBefore = await readEnvironmentFile(UNIT);
  const variables = environmentToSave(UNIT, variablesBefore, authorityVariablesIn(process.env));
  const isChanged = after !== undefined || variables !== undefined;
  const isMember = existsSync(dataPaths(config.dataDir).cluster);
  if (pid === undefined && servicePid !== 0) {
    const isSameJoin = isMember || (token ?? '') === String(await readIfPresent(JOIN_TOKEN_FILE));
    if (isChanged || !isSameJoin || (await holdsDataDirectory(servicePid))) {
      throw new SkeinError(
        'config-invalid',
        `${UNIT} is starting with other settings, or has another data directory; first: systemctl stop skein`,
      );
    }
  }
  if (token !== undefined && isMember) {
    sayAside('This machine is a member of a cluster already: the token is not used.');
  }
  if (after !== undefined) await saveSettings(after);
  try {
    if (variables !== undefined) await saveVariables(variables);
    await startService(config.dataDir, { token, restart: isChanged || servicePid === 0 });
  } catch (error) {
    if (hasCode(error, 'deadline-exceeded')) throw error;
    if (after !== undefined) await saveSettings(before);
    if (variables !== undefined) await saveVariables(variablesBefore);
    if (servicePid !== 0 && isMember) await systemctl('start', '--no-block', UNIT);
    throw error;
  }
  // Enable the service only after a successful start. Otherwise a machine that reboots before it
  // has joined would create a cluster of its own.
  await systemctl('enable', UNIT);
  say(`The node runs as ${UNIT}, also after a reboot. Its settings: ${DEFAULT_CONFIG_FILE}`);
  await welcome(config);
}

/** Returns a configuration file with the settings of flags and variables; see withSettingsSaved. */
export function withGivenSettings(
  content: Uint8Array,
  flags: SettingFlags,
  environment: NodeJS.ProcessEnv,
): string | undefined {
  const given = SETTING_KEYS.map((key) => [
    key,
    flags[key] ?? (environment[variableOf(key)] || undefined),
  ]);
  return withSettingsSaved(content, Object.fromEntries(given));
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

/**
 * Writes the unit if there is none. Throws config-invalid if the existing unit runs another program
 * or was written by release 0.2.0.
 */
async function ensureUnit(): Promise<void> {
  const file = await property('FragmentPath');
  if (file === '') {
    for (const path of SCOPE_DROP_IN.paths) {
      const dropIn = `${dirname(UNIT_FILE)}/${path}`;
      await mkdir(dirname(dropIn), { recursive: true });
      await writeFile(dropIn, SCOPE_DROP_IN.text);
    }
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

/**
 * Replaces the configuration file, or the file that it links to. The new file has mode 0600,
 * because a setting may hold a password. Rejects with config-invalid.
 */
export async function saveSettings(
  content: string | Uint8Array,
  path = DEFAULT_CONFIG_FILE,
): Promise<void> {
  try {
    await mkdir(dirname(path), { recursive: true });
    // This creates the target of a link that leads nowhere, so that the link stays.
    if (!existsSync(path)) await writeFile(path, '', { mode: 0o600 });
    await writePrivateFile(await realpath(path), content);
  } catch (cause) {
    throw new SkeinError(
      'config-invalid',
      `cannot save the settings in ${path} (${messageOf(cause)}); write them there yourself, and repeat the command without flags and without the variables SKEIN_*, HTTPS_PROXY, HTTP_PROXY and NO_PROXY`,
      { cause },
    );
  }
}

async function saveVariables(text: string): Promise<void> {
  await writeEnvironmentFile(UNIT, text);
  await systemctl('daemon-reload');
}

async function readIfPresent(file: string): Promise<Buffer> {
  return existsSync(file) ? readFile(file) : Buffer.alloc(0);
}

/**
 * True if the process has a data directory's lock file open. A node that is still loading its
 * program has not opened it yet.
 */
async function holdsDataDirectory(pid: number): Promise<boolean> {
  const descriptors = await readdir(`/proc/${pid}/fd`).catch(() => []);
  const files = descriptors.map((name) => readlink(`/proc/${pid}/fd/${name}`).catch(() => ''));
  return (await Promise.all(files)).some((file) => file.endsWith('/lock'));
}

/**
 * Resolves when the node answers. Stops the service if the node fails, or if the user presses
 * Ctrl-C during a start that this command has requested.
 */
async function startService(
  dataDir: string,
  { token, restart }: { readonly token: string | undefined; readonly restart: boolean },
): Promise<void> {
  const ended = new AbortController();
  const { signal } = ended;
  const interrupt = (): void => ended.abort(new SkeinError('aborted', 'interrupted'));
  if (restart) {
    process.once('SIGINT', interrupt);
    await removePrivateFile(JOIN_TOKEN_FILE);
    if (token !== undefined) await writePrivateFile(JOIN_TOKEN_FILE, token);
  }
  // systemctl is killed when the wait ends, but systemd's restart job continues.
  const job = restart
    ? runCommand('systemctl', ['restart', UNIT], { deadlineMs: TIMEOUT_MS_MAX, signal })
    : Promise.resolve();
  try {
    await awaitService({ dataDir, started: job.then(invocation), signal, show: sayAside });
  } catch (error) {
    // After a timeout the node is still starting, so keep the token file. Without the token, the
    // node would create a new cluster instead of joining.
    if (hasCode(error, 'deadline-exceeded')) throw error;
    await systemctl('stop', UNIT);
    await removePrivateFile(JOIN_TOKEN_FILE);
    throw error;
  } finally {
    process.off('SIGINT', interrupt);
    ended.abort();
  }
  await removePrivateFile(JOIN_TOKEN_FILE);
}

async function invocation(): Promise<Invocation> {
  const [pid, id] = await Promise.all([property('MainPID'), property('InvocationID')]);
  const log = async (): Promise<string> => {
    await runCommand('journalctl', ['--sync']);
    const lines = [`--lines=${JOURNAL_LINES}`, `_SYSTEMD_INVOCATION_ID=${id}`];
    return runCommand('journalctl', ['--output=cat', ...lines]);
  };
  // A journal that cannot be read must not turn a slow start into a failed one.
  return { pid: Number(pid), log: () => log().catch(() => '') };
}
