/** `skein logs`: its arguments. */

import { type Command, InvalidArgumentError } from 'commander';
import { localCommand, outputOption, seconds, wholeNumber } from '../../../cli/arguments.ts';
import { withKubeconfig } from '../../../cli/cluster-access.ts';
import { parseDurationMs } from '../../../lib/duration.ts';
import type { Moment } from './run-logs.ts';

const HELP = `
Exits with 1 if nothing has that name, and with 2 if the answer is incomplete.`;

/** Adds the command to `program`. */
export function addLogsCommand(program: Command): void {
  const about = 'print the logs of running and ended pods of all nodes, merged by time';
  const logs = localCommand(program, 'logs', about)
    .argument('[kind]', 'a pod, or <kind>/<name> of a workload; without it, the whole namespace')
    .argument('[name]', "the workload's name")
    .option('-n, --namespace <name>', "default: that of the kubeconfig's context, or default")
    .option('-l, --selector <labels>', 'only pods with these labels, such as app=shop')
    .option('-c, --container <name>', 'only this container')
    .option('--since <when>', 'from a time such as 12h (ago) or 2027-01-31T03:00:00Z', moment)
    .option('--until <when>', 'up to this time, in the same format as --since', moment)
    .option('--grep <pattern>', 'only lines that match, as with grep -E', onlyPattern)
    .option('-i, --ignore-case', 'let --grep match upper and lower case alike')
    .option('--tail <lines>', 'only the last lines of the result', wholeNumber)
    .addOption(outputOption())
    .addHelpText('after', HELP)
    .action(async (_kind, _name, _flags, command: Command) =>
      (await import('./run-logs.ts')).runLogs(command),
    );
  withKubeconfig(logs).option('--site <name>', 'ask this site of the hub');
}

function onlyPattern(text: string, previous: string | undefined): string {
  if (previous === undefined) return text;
  throw new InvalidArgumentError(`Give one pattern, such as --grep '${previous}|${text}'.`);
}

/** Parses `--since` or `--until`. A time without a zone is in this machine's time zone. */
function moment(text: string): Moment {
  if (parseDurationMs(text) !== undefined) return seconds(text);
  const [, date, time = '00:00', zone = ''] =
    /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(?: ?(Z|UTC|[+-]\d\d:?\d\d))?)?$/.exec(
      text,
    ) ?? [];
  const at = new Date(`${date}T${time}${zone.replace('UTC', 'Z')}`);
  // Check that the date exists: `Date` would silently turn February 30 into a day in March.
  if (at.getTime() >= 0 && new Date(`${date}`).toISOString().startsWith(`${date}`))
    return at.toISOString().replace(/\.\d+/, /\.\d{1,9}/.exec(time)?.[0] ?? '');
  throw new InvalidArgumentError(
    "Expected a duration such as 90s, 12h or 7d, or a time such as '2027-01-31 03:00' or 2027-01-31T03:00:00Z.",
  );
}
