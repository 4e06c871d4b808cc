/** `skein kubeconfig`, `doctor`, `manifests`, `uninstall`: setting a machine up, and clearing it. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { callControl, controlSocketPath } from '../control/client.ts';
import { SkeinError } from '../lib/errors.ts';
import { shellQuote } from '../lib/shell-quote.ts';
import type { ManifestStatus } from '../resources/manifest.ts';
import { localCommand, outputOption } from './arguments.ts';
import { askToGoOn } from './confirm.ts';
import { warnIfNotCurrent } from './last-known.ts';
import { clusterCommand, nodeOf } from './node-access.ts';
import {
  formatTable,
  pasteableKubectl,
  printSecret,
  say,
  sayAside,
  sayVerbatim,
} from './output.ts';
import { loadConfig, type SettingFlags, withSettings } from './settings-flags.ts';

type KubeconfigFlags = {
  readonly dataDir: string;
  readonly file?: string;
  readonly merge?: true;
  readonly server?: string;
};
type OutputFlags = { readonly output: 'text' | 'json' };
type UninstallFlags = SettingFlags & Partial<Record<'yes' | 'force' | 'keepData', boolean>>;

export function addMachineCommands(program: Command): void {
  localCommand(program, 'kubeconfig', "print an administrator's kubeconfig")
    .option('--file <path>', 'merge the kubeconfig into this file instead of printing it')
    .addOption(
      new Option(
        '--merge',
        'add the cluster to your own ~/.kube/config, even under sudo',
      ).conflicts('file'),
    )
    .option(
      '--server <url>',
      'the server in the kubeconfig: a node, or a name from --tls-san or --tls-cert-file',
      serverUrl,
    )
    .action(runKubeconfig);
  withSettings(
    program
      .command('doctor')
      .description(
        'check this machine and print a remedy for each problem; works before the first start and while the node runs',
      )
      .addOption(outputOption()),
  )
    .addHelpText('after', '\nExit code: 0 no errors (there may be warnings), 1 errors.')
    .action(runDoctor);
  clusterCommand(
    program,
    'manifests',
    'show the state of each file in the manifests folders of all nodes',
  )
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nExit code: 1 if a file has failed, or if a worker or a node without a quorum lists files.',
    )
    .action(runManifests);
  withSettings(
    program
      .command('uninstall')
      .description(
        'leave the cluster, stop the node, and remove its containers, network, mounts, data and kubeconfig contexts',
      )
      .option('--yes', 'do not ask')
      .option('--keep-data', 'keep membership, data and contexts: `skein up` brings the node back')
      .option(
        '--force',
        "continue if the node cannot leave the cluster or has a volume's only copy in sync, or if something cannot be removed",
      ),
  ).action(runUninstall);
}

function serverUrl(text: string): string {
  const url = URL.parse(text);
  if (url?.protocol === 'https:' && url.href === `${url.origin}/`) return url.origin;
  throw new InvalidArgumentError('Expected a URL such as https://api.example.com:6443.');
}

async function runKubeconfig({ dataDir, file, merge, server }: KubeconfigFlags): Promise<void> {
  const { kubeconfig } = await callControl<{ kubeconfig: string }>(controlSocketPath(dataDir), {
    path: '/kubeconfig',
    ...(server === undefined ? { method: 'GET' } : { method: 'POST', body: { server } }),
  });
  if (merge) {
    const { mergeForUser } = await import('../host/kubeconfig/user-kubeconfig.ts');
    const { path, name, isCurrent } = await mergeForUser(dataDir, kubeconfig);
    const isRead = (process.env['KUBECONFIG'] || path) === path;
    const flags = `${isRead ? '' : ` --kubeconfig ${shellQuote(path)}`}${isCurrent ? '' : ` --context ${shellQuote(name)}`}`;
    say(`kubectl${flags} get nodes\nThe context "${name}" is in ${path}.`);
    if (!isCurrent)
      say(`To make it the current one: kubectl config use-context ${shellQuote(name)}`);
  } else if (file !== undefined) {
    const { mergeIntoFile } = await import('../host/kubeconfig/user-kubeconfig.ts');
    await mergeIntoFile(dataDir, file, kubeconfig);
  } else printSecret(kubeconfig);
}

async function runDoctor({ output, ...settings }: SettingFlags & OutputFlags): Promise<void> {
  const { diagnose } = await import('../host/doctor/doctor.ts');
  const { diagnoseAccess } = await import('../node/serving/diagnose-access.ts');
  const { diagnoseOutbound } = await import('../node/outbound/diagnose-outbound.ts');
  const { withChosenRuntime } = await import('../host/runtime-choice.ts');
  const loaded = loadConfig(settings);
  const findings = await diagnose(loaded);
  // If the settings failed to load, skip these checks: `diagnose` has reported that already.
  findings.push(
    ...(await loaded.then(
      async ({ config, given }) => [
        ...(await diagnoseAccess(config)),
        ...(await diagnoseOutbound(await withChosenRuntime(config, given).catch(() => config))),
      ],
      () => [],
    )),
  );
  const ok = findings.every(({ level }) => level !== 'error');
  const rows = findings.flatMap((finding) => [
    [finding.check, finding.level, finding.detail],
    ...((finding.level === 'ok' ? finding.advice : finding.remedy)?.split('\n') ?? []).map(
      (line, at) => ['', '', `${at ? '  ' : '->'} ${line}`],
    ),
  ]);
  if (output === 'json') say(JSON.stringify({ ok, findings }, null, 2));
  else say(formatTable(['CHECK', 'RESULT', 'DETAIL'], rows));
  if (!ok) process.exitCode = 1;
}

async function runManifests({ output }: OutputFlags, command: Command): Promise<void> {
  const { REMOVAL_HELD } = await import('../resources/common/removal.ts');
  const access = nodeOf(command);
  const manifests = await access.ask<ManifestStatus[]>({ method: 'GET', path: '/manifests' });
  // The message of a held removal names the kubectl command that confirms the removal, so it gets
  // the user's cluster flags. Other messages may quote the user's manifest and stay unchanged.
  const shown = (message?: string) =>
    message?.startsWith(`${REMOVAL_HELD}: `) ? pasteableKubectl(message) : message;
  const rows = manifests
    .sort((one, other) => (one.file < other.file ? -1 : 1))
    .map(({ file, state, objects, node, message }) => [
      file,
      state,
      objects.length,
      node,
      shown(message),
    ]);
  if (output === 'json') say(JSON.stringify({ manifests }, null, 2));
  else sayVerbatim(formatTable(['FILE', 'STATE', 'OBJECTS', 'NODE', 'MESSAGE'], rows));
  const isUnconfirmed = (await warnIfNotCurrent(access)) && manifests.length > 0;
  if (isUnconfirmed || manifests.some(({ state }) => state === 'Failed')) process.exitCode = 1;
}

async function runUninstall(flags: UninstallFlags): Promise<void> {
  const { yes, force = false, keepData = false, ...settings } = flags;
  if (process.getuid?.() !== 0) throw new SkeinError('prerequisite-missing', 'run it with sudo');
  const { uninstall } = await import('../host/uninstall.ts');
  const { config } = await loadConfig(settings);
  const { SKEIN_DATA_DIR, SKEIN_CONFIG } = process.env;
  const found = await uninstall(config, {
    keepData,
    force,
    isDefaultNode: !(settings.dataDir || settings.config || SKEIN_DATA_DIR || SKEIN_CONFIG),
    confirm: async (consequences) => (yes ? undefined : askToGoOn(consequences)),
    report: sayAside,
    async workersOnDisk() {
      const { planRecovery } = await import('../recovery/recover.ts');
      return (await planRecovery(config.dataDir)).workers;
    },
  });
  if (!found) say(`There is no node in ${config.dataDir}; if it is elsewhere, give --data-dir.`);
  else if (keepData) say(`The node is stopped; skein up brings it back from ${config.dataDir}.`);
  else say("The node is gone. The skein program, /etc/skein and your pods' images stay.");
}
