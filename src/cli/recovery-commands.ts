/** `skein verify` and `recover`: for damaged data or a lost majority. */

import { stat } from 'node:fs/promises';
import type { Command } from 'commander';
import { SkeinError } from '../lib/errors.ts';
import { localCommand, oneOf } from './arguments.ts';
import { verifyBackupFile } from './backup-commands.ts';
import { describeDataDir, describePlan } from './describe-recovery.ts';
import { say, sayAside } from './output.ts';

const outputFormat = oneOf('text', 'json');

/** Adds the commands to `program`. */
export function addRecoveryCommands(program: Command): void {
  addVerify(program);
  addRecover(program);
}

function addVerify(program: Command): void {
  program
    .command('verify <data-dir-or-backup>')
    .description(
      "check a stopped node's Raft log and snapshot, or a backup file; changes nothing, and reports the contents, incomplete writes (harmless) and damage, with a remedy",
    )
    .option('-o, --output <format>', 'text or json', outputFormat, 'text')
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

function addRecover(program: Command): void {
  localCommand(
    program,
    'recover',
    'recover from the permanent loss of a majority: make this stopped node the only member of a new cluster, with everything in its Raft log; the other nodes must join again',
  )
    .option('--dry-run', 'only show how new the log is and what would be done')
    .option('--yes', 'confirm that the other nodes are lost for good')
    .option('--force', 'recover although a majority of the voters answers')
    .option('-o, --output <format>', 'text or json', outputFormat, 'text')
    .action(async ({ dataDir, dryRun, yes, force, output }: RecoverFlags) => {
      const { livingMembers, planRecovery, recoverNode } = await import('../recovery/recover.ts');
      const plan = await planRecovery(dataDir);
      const living = await livingMembers(plan.others);
      const answering = living.map(({ node }) => node);
      const json = output === 'json';
      if (!json) say(describePlan(plan, answering));
      if (dryRun) {
        if (json) say(JSON.stringify({ ...plan, answering }, null, 2));
        return;
      }
      const voters = plan.standing.voters.length;
      const reachable =
        living.filter(({ votes }) => votes).length +
        (plan.standing.voters.includes(plan.peer) ? 1 : 0);
      if (reachable > voters / 2 && !force) {
        const why =
          living.length === 0
            ? 'this node is the only voter'
            : `${answering.join(', ')} answered: with this node that is a majority of the ${voters} voters`;
        throw new SkeinError(
          'config-invalid',
          `${why}, and nothing is lost for good. Start this node (skein up); --force recovers all the same`,
        );
      }
      if (!yes) {
        throw new SkeinError(
          'config-invalid',
          'nothing was changed. What the others acknowledged and this node never received will be lost, and they can only join anew: repeat with --yes, on the survivor with the newest log',
        );
      }
      const { clusterId, revision, kept } = await recoverNode(dataDir, {
        nowMs: Date.now(),
        onStep: (step) => sayAside(STEPS[step]),
      });
      if (json) return say(JSON.stringify({ node: plan.node, clusterId, revision, kept }, null, 2));
      say(
        `\n${plan.node} is the only member of the new cluster ${clusterId}, at revision ${revision}`,
      );
      say(`the old log and cluster.json are kept in ${kept}; delete them when all is well`);
      say('next: skein up here; then skein token create, and on every other machine that');
      say('survived: skein reset --yes --keep-pods, skein join <token>');
      say('machines that are gone: skein remove <node> here, for each');
    });
}
