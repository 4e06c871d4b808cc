/**
 * Collects the status, logs and system information of one machine. It runs in the node's process,
 * or in the command itself if the machine has no running replica.
 */

import { readFile, readlink } from 'node:fs/promises';
import { readControl } from '../../control/client.ts';
import { usedRuntime } from '../../host/runtime-choice.ts';
import { messageOf } from '../../lib/errors.ts';
import { runCommand } from '../../lib/linux/command.ts';
import { proxySettings } from '../../lib/outbound/routes.ts';
import type { MachineReport } from './protocol.ts';
import { withoutPasswords } from './proxy-passwords.ts';

const LOG_LINES_MAX = 10_000;
const HOST_LOG_LINES_MAX = 1000;
const FILE_BYTES_MAX = 3 * 1024 * 1024;
const PROGRAM_DEADLINE_MS = 20_000;
const DOCTOR_DEADLINE_MS = 90_000;
const JOURNAL = 'journalctl --no-pager --quiet --output short-iso-precise';
/**
 * Keeps the end of a log, and drops the first line of that. The line may be cut, and the redactor
 * would not recognize the remainder of a secret in it.
 */
const LAST_BYTES = `tail -c ${FILE_BYTES_MAX} | tail -n +2`;

/** Shell commands by file. None prints the arguments or the environment of a process. */
const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  'machine.txt': [
    'date --iso-8601=seconds',
    'uname -a',
    'cat /etc/os-release',
    'cat /proc/uptime /proc/loadavg',
    'grep . /proc/pressure/*',
    'cat /proc/meminfo',
    'df --local --human-readable --exclude-type tmpfs --exclude-type overlay',
    'df --local --inodes --exclude-type tmpfs --exclude-type overlay',
  ],
  'network.txt': ['ip address', 'ip route', 'ip -6 route', 'cat /etc/resolv.conf'],
  'nftables.txt': ['nft --terse list ruleset'],
  'kernel.log': [`dmesg --ctime --level emerg,alert,crit,err,warn | tail -n ${HOST_LOG_LINES_MAX}`],
};

const DOCKER_COMMANDS: typeof COMMANDS = {
  'docker.txt': [
    'docker version',
    'docker ps --all --format "table {{.ID}}\\t{{.Status}}\\t{{.Names}}"',
  ],
  'docker.log': [`${JOURNAL} --unit docker --unit containerd --lines ${HOST_LOG_LINES_MAX}`],
};

/** `$1` is the socket. containerd's configuration is left out, since it may hold passwords. */
const CONTAINERD_COMMANDS: typeof COMMANDS = {
  'containerd.txt': ['version', 'plugins list', 'containers list', 'tasks list'].map(
    (command) => `ctr --address "$1" --namespace k8s.io ${command}`,
  ),
  'containerd.log': [`${JOURNAL} --unit containerd --lines ${HOST_LOG_LINES_MAX}`],
};

/**
 * Runs the programs one at a time, and adds the `further` files. Never rejects: if a program fails,
 * its file holds the error.
 */
export async function collectMachine(
  dataDir: string,
  signal: AbortSignal,
  further: MachineReport = {},
): Promise<MachineReport> {
  const shell = (script: string, args: readonly string[] = [], deadlineMs = PROGRAM_DEADLINE_MS) =>
    runCommand('sh', ['-c', `{ ${script}; } 2>&1 | head -c ${FILE_BYTES_MAX}`, 'sh', ...args], {
      deadlineMs,
      signal,
      ownGroup: true,
    }).catch((error: unknown) => `${messageOf(error)}\n`);
  const ask = (path: string) =>
    readControl(dataDir, path)
      .catch((error: unknown) => ({ error: messageOf(error) }))
      .then((answer) => JSON.stringify(answer, null, 2));
  const skein = [process.execPath, ...process.execArgv, process.argv[1] ?? ''];
  const logFile = await logFileOf(dataDir);
  const log = logFile
    ? `tail -n ${LOG_LINES_MAX} "$1"`
    : `${JOURNAL} --unit skein --unit skein-upgrade-guard --lines ${LOG_LINES_MAX}`;
  const files: Record<string, string> = {
    'status.json': await ask('/status'),
    'actors.json': await ask('/actors'),
    'skein.log': await shell(`{ echo; ${log}; } | ${LAST_BYTES}`, [logFile ?? '']),
    'doctor.txt': await shell(
      '"$@"',
      [...skein, 'doctor', '--data-dir', dataDir],
      DOCTOR_DEADLINE_MS,
    ),
  };
  const { endpoint = '' } = (await usedRuntime(dataDir).catch(() => undefined)) ?? {};
  const ofRuntime = endpoint.startsWith('/') ? CONTAINERD_COMMANDS : DOCKER_COMMANDS;
  for (const [name, commands] of Object.entries({ ...COMMANDS, ...ofRuntime })) {
    files[name] = '';
    for (const command of commands)
      files[name] += `$ ${command}\n${await shell(command, [endpoint])}\n`;
  }
  // A variable that a setting overrides may have another password.
  const variables = Object.entries(process.env).filter(([name]) => /https?_proxy$/i.test(name));
  const { httpProxy, httpsProxy } = proxySettings();
  const proxies = [httpProxy, httpsProxy, ...variables.map(([, value]) => value)];
  return withoutPasswords({ ...files, ...further }, proxies);
}

/** The file to which the node's standard error goes, unless that is the journal or a terminal. */
async function logFileOf(dataDir: string): Promise<string | undefined> {
  const pid = Number(await readFile(`${dataDir}/lock`, 'utf8').catch(() => ''));
  // Trust the pid only if the node answers. Otherwise another process may have that pid by now.
  const isNode = await readControl(dataDir, '/status').then(Boolean, () => false);
  const target = isNode ? await readlink(`/proc/${pid}/fd/2`).catch(() => '') : '';
  return /^\/(?!dev\/)/.test(target) ? target : undefined;
}
