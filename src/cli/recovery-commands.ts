/** `skein verify`, `recover` and `lost-writes`: for damaged data or a lost majority. */

import { stat } from 'node:fs/promises';
import { type Command, Option } from 'commander';
import { callControl, controlSocketPath } from '../control/client.ts';
import { SkeinError } from '../lib/errors.ts';
import type { RecoveryPlan } from '../recovery/recover.ts';
import { localCommand, oneOf, outputOption } from './arguments.ts';
import { verifyBackupFile } from './backup-commands.ts';
import { describeDataDir, describePlan } from './describe-recovery.ts';
import { printSecret, say, sayAside } from './output.ts';

export function addRecoveryCommands(program: Command): void {
  addVerify(program);
  addRecover(program);
  addLostWrites(program);
}

function addVerify(program: Command): void {
  program
    .command('verify <data-dir-or-backup>')
    .description(
      "check a stopped node's Raft log and snapshot, or a backup file; changes nothing, and reports the contents, incomplete writes (harmless) and damage, with a remedy",
    )
    .addOption(outputOption())
    .addHelpText('after', '\nExit code: 0 intact, 1 damaged.')
    .action(async (path: string, { output }: { output: string }) => {
      const entry = await stat(path).catch((cause: unknown) => {
        throw new SkeinError('config-invalid', `there is no ${path}`, { cause });
      });
      if (entry.isFile()) return verifyBackupFile(path, output);
      const { verifyDataDir } = await import('../recovery/verify.ts');
      const report = await verifyDataDir(path);
      say(output === 'json' ? JSON.stringify(report, null, 2) : describeDataDir(report));
      if (!report.intact) process.exitCode = 1;
    });
}

type RecoverFlags = {
  readonly dataDir: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly force?: boolean;
  /** False with `--no-return`. */
  readonly return: boolean;
  readonly output: string;
};

const STEPS = {
  read: 'reading the log and applying all of it',
  write: 'writing the new log beside the old one',
  check: 'reading back what was written',
  keep: 'keeping a copy of cluster.json',
  commit: 'making it the log of this node',
  'set-aside': 'setting the old log aside',
} as const;

const HOW_TO_START = 'systemctl start skein, or skein up if it is not a service';

function addRecover(program: Command): void {
  localCommand(
    program,
    'recover',
    'recover from the permanent loss of a majority: make this stopped node the only member of a new cluster, with everything in its Raft log; workers and the other of two replicas return by themselves, any others must join again',
  )
    .option('--dry-run', 'only show how new the log is and what would be done')
    .option('--yes', 'confirm that the other nodes are lost for good')
    .option('--force', 'recover although a majority of the voters answers')
    .option(
      '--no-return',
      'in a cluster of two machines: never let the other machine rejoin by itself, as when it is stolen or compromised',
    )
    .addOption(outputOption())
    .action(recover);
}

async function recover({ dataDir, output, ...flags }: RecoverFlags): Promise<void> {
  const { planRecovery, recoverNode } = await import('../recovery/recover.ts');
  const { livingMembers } = await import('../recovery/living-members.ts');
  const plan = await planRecovery(dataDir);
  const living = await livingMembers(plan.others);
  const answering = living.map(({ node }) => node);
  const json = output === 'json';
  if (!json) say(describePlan(plan, answering));
  if (flags.dryRun) {
    if (json) say(JSON.stringify({ ...plan, answering }, null, 2));
    return;
  }
  if (!flags.force) refuseNeedless(plan, living);
  const returning = flags.return ? plan.partner : undefined;
  if (!flags.yes) {
    const what =
      returning === undefined
        ? 'Writes that the other nodes acknowledged and this node never received will be lost, and those nodes can only join as new nodes: repeat with --yes, on the survivor with the newest log'
        : `Writes that ${returning} acknowledged and this node never received will be missing from the cluster, and kept in a file when ${returning} returns: repeat with --yes`;
    throw new SkeinError('config-invalid', `nothing was changed. ${what}`);
  }
  const { clusterId, revision, kept } = await recoverNode(dataDir, {
    nowMs: Date.now(),
    isFinal: !flags.return,
    onStep: (step) => sayAside(STEPS[step]),
  });
  const { node, volumesInDoubt } = plan;
  const result = { node, clusterId, revision, kept, returning, volumesInDoubt };
  if (json) return say(JSON.stringify(result, null, 2));
  say(`\n${node} is the only member of the new cluster ${clusterId}, at revision ${revision}`);
  say(`the old log and cluster.json are kept in ${kept}; delete them when all is well`);
  say(`next: start this node (${HOW_TO_START})`);
  if (returning === undefined) {
    say('then, here: skein token create');
    say('on every other replica that survived: skein reset --yes --keep-pods, skein join <token>');
    say('machines that are gone: skein remove <node> here, for each');
  } else {
    say(`${returning} returns by itself as a learner when it comes back`);
    say(`if it must never return: skein remove ${returning} here`);
  }
  if (plan.workers.length > 0) say('workers follow by themselves: do not reset them');
  if (volumesInDoubt > 0) say('for each replicated volume: skein volume choose <volume> here');
}

/**
 * Throws config-invalid if no recovery is needed, because this node and the voters that answer are
 * a majority.
 *
 * The exception is a cluster of two machines, one voter and one learner, whose other machine does
 * not answer. The voter is a majority by itself, but may be recovered all the same, so that one
 * procedure serves whichever machine survives.
 */
function refuseNeedless(plan: RecoveryPlan, living: RecoveryPlan['others']): void {
  const { voters } = plan.standing;
  const reachable =
    living.filter(({ votes }) => votes).length + (voters.includes(plan.peer) ? 1 : 0);
  const hasLostPartner = plan.partner !== undefined && living.length === 0;
  if (reachable <= voters.length / 2 || hasLostPartner) return;
  const why =
    living.length === 0
      ? 'this node is the only voter'
      : `${living.map(({ node }) => node).join(', ')} answered: with this node that is a majority of the ${voters.length} voters`;
  throw new SkeinError(
    'config-invalid',
    `${why}, and nothing is lost for good. Start this node (${HOW_TO_START}); --force recovers all the same`,
  );
}

type LostWritesFlags = Partial<Record<'all' | 'showSecrets' | 'dismiss', true>> & {
  readonly dataDir: string;
  readonly output: 'text' | 'json' | 'yaml';
};

function addLostWrites(program: Command): void {
  const dismiss = new Option('--dismiss', 'end the warning of skein status; the files stay');
  localCommand(
    program,
    'lost-writes',
    'list the writes that only this machine had when it returned after skein recover or a refusal, or print them as manifests',
  )
    .option(
      '-o, --output <format>',
      'text, json, or yaml for kubectl apply',
      oneOf('text', 'json', 'yaml'),
      'text',
    )
    .option('--all', 'include routine writes: events, statuses, objects of controllers')
    .option('--show-secrets', 'with json or yaml: decrypt Secrets, which are otherwise left out')
    .addOption(dismiss.conflicts(['output', 'all', 'showSecrets']))
    .action((flags: LostWritesFlags) =>
      (flags.dismiss ? dismissLostWrites : showLostWrites)(flags),
    );
}

async function dismissLostWrites({ dataDir }: LostWritesFlags): Promise<void> {
  const request = { method: 'DELETE', path: '/lost-writes' } as const;
  const answer = await callControl<{ dismissed: number }>(controlSocketPath(dataDir), request);
  say(answer.dismissed > 0 ? 'the warning has ended; the files stay' : 'there is no such warning');
}

async function showLostWrites(flags: LostWritesFlags): Promise<void> {
  const { dataDir, output, all = false, showSecrets = false } = flags;
  if (showSecrets && output === 'text') {
    throw new SkeinError('config-invalid', '--show-secrets: the table has names only; add -o yaml');
  }
  const { readLostWrites } = await import('../recovery/returning/lost-writes-file.ts');
  const { describeKeptWrites, manifestsOf, toJson } = await import('./describe-lost-writes.ts');
  // A node that was refused for stale or diverged data has no list of lost writes until it has
  // joined again. Fail instead of printing what would look like an empty list.
  const { requireNoRefusal } = await import('../data-directory/lasting-refusal.ts');
  await requireNoRefusal(dataDir);
  const files = await readLostWrites(dataDir, showSecrets);
  if (output === 'text') return say(describeKeptWrites(files, all));
  const writes = files.flatMap(({ file, writes }) =>
    writes.filter(({ routine }) => all || !routine).map((write) => ({ file, ...write })),
  );
  const print = showSecrets ? printSecret : (text: string) => void process.stdout.write(text);
  if (output === 'json') return print(toJson(writes));
  const { yaml, remarks } = manifestsOf(writes);
  print(yaml);
  for (const remark of remarks) sayAside(remark);
}
