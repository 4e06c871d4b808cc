/**
 * Rewrites the commands in a message so that its reader can paste them. Pure.
 *
 * Messages say plain `skein why` or `kubectl get`, since many of them come from a server, which does
 * not know how its user calls Skein. This module puts in the program's path, `sudo`, and the flags
 * by which the running command has selected its cluster.
 *
 * The two programs are rewritten separately. A command of Skein is recognized by the declared
 * commands, so any message can be searched for one. But users' scripts, manifests and logs are full
 * of kubectl commands, so only a caller that knows the author of a text may have those rewritten.
 */

import type { Command } from 'commander';
import { shellQuote } from '../lib/shell-quote.ts';
import { findCommand, findOption, pathOf } from './command-tree.ts';

export type Invocation = {
  /** The whole program, with all commands declared. */
  readonly program: Command;
  /** The command that runs, with its parsed flags. */
  readonly running: Command;
  /** How the user calls this program in a shell, already quoted. */
  readonly programName: string;
  readonly isUnderSudo: boolean;
  /** The value of SKEIN_LAB_DIR. A lab's commands repeat the variable, because sudo drops it. */
  readonly labDirectory: string | undefined;
};

/** A program's name in a message, with the text around the name. */
type Mention = {
  /** `sudo ` if the message has that word before the name, else empty. */
  readonly sudo: string;
  /** The lower-case words that follow the name, each after a space. */
  readonly words: string;
  /** The rest of the clause after the name, which starts with `words`. */
  readonly after: string;
  readonly clause: string;
};

const KUBECONFIG_FLAGS = ['--kubeconfig', '--context'];
const NODE_FLAGS = ['--data-dir', '--config'];
/**
 * Matches `skein` or `kubectl` at the start of a word. A name after `--` is skipped, because that
 * command runs on a lab's host or in a pod.
 */
const MENTION =
  /(?<=^|[\s"`(])(?<!-- )(sudo )?(skein|kubectl)((?: (?!skein |kubectl |sudo )[a-z][a-z-]*)*)/g;
const KUBECTL_ARGUMENTS =
  /^ (-|(annotate|apply|auth|cordon|create|delete|describe|drain|edit|exec|explain|get|label|logs|patch|rollout|scale|set|taint|top|uncordon)\b)/;
/**
 * Matches the end of a clause. A line that ends with a colon introduces the next line, so the
 * clause continues there.
 *
 * Two more things are matched as separators so that they are never rewritten, since they may hold a
 * user's text: the rest of a kubectl line from its first single quote, and the message of an
 * admission webhook or policy.
 */
const CLAUSE_END = /((?<!:)\n|[;.] |'(?<=^ *kubectl [^'\n]*').*| denied (?:the )?request: .*)/m;
/** Words that place a command at another cluster, where the user's flags would be wrong. */
const OTHER_CLUSTER = /\bthere\b(?! (is|are)\b)|\b(at|on) (the|a) (hub|site)/i;
const AT_HUB = /\b(at|on) the hub\b/i;
/** Words that may place a command on another machine, such as "on node2". */
const OTHER_MACHINE = /\bon (?!this )\w/i;
/** The data directory of these commands is a witness's, not a node's. */
const OF_WITNESS = /^witness (list|leave)|^(up|join) --witness/;

/** Returns `text` with each `skein` command in it as this user has to type the command. */
export function rewriteSkein(text: string, invocation: Invocation): string {
  const { program, running, programName, isUnderSudo, labDirectory } = invocation;
  return replaceMentions(text, 'skein', (mention) => {
    const { sudo, words, after, clause } = mention;
    const { command, rest } = findCommand(program, words.split(' ').slice(1));
    // As in "skein on node1 has ended", or "skein lab needs root".
    const isProse = command.commands.length > 0 && command.options.length === 0 && rest.length > 0;
    if (command === program || isProse) return undefined;
    const path = pathOf(command);
    // A cluster-wide command works from any machine, so it keeps the user's flags even if the text
    // says "on node2". A command for one machine does not, nor does `status`, which reports on the
    // node that it asks.
    const isOfMachine = !findOption(command, '--kubeconfig') || path[0] === 'status';
    const isElsewhere = isOfMachine && OTHER_MACHINE.test(clause);
    const shared = isForOwnHub(running, clause)
      ? [...KUBECONFIG_FLAGS, ...NODE_FLAGS].filter((flag) => findOption(command, flag))
      : sharedFlags(running, command, after.trim());
    const variable =
      path[0] === 'lab' && labDirectory ? `SKEIN_LAB_DIR=${shellQuote(labDirectory)} ` : '';
    // Insert the flags directly after the command's name, because a sentence does not show where
    // the command's arguments end.
    const call = path.join(' ') + missingFlags(running, mention, isElsewhere ? [] : shared);
    return [`${isUnderSudo ? 'sudo ' : sudo}${variable}${programName}`, call, ...rest].join(' ');
  });
}

/** Returns `text` with the running command's `--kubeconfig` and `--context` in each kubectl command. */
export function rewriteKubectl(text: string, { running }: Invocation): string {
  return replaceMentions(text, 'kubectl', (mention) => {
    const { sudo, words, after, clause } = mention;
    if (!KUBECTL_ARGUMENTS.test(after)) return undefined;
    if (!isForOwnHub(running, clause) && !selectsOwnCluster(running)) return undefined;
    return `${sudo}kubectl${missingFlags(running, mention, KUBECONFIG_FLAGS)}${words}`;
  });
}

/** `replace` returns the new text for a mention's `sudo`, name and words, or undefined to keep them. */
function replaceMentions(
  text: string,
  program: 'skein' | 'kubectl',
  replace: (mention: Mention) => string | undefined,
): string {
  const inClause = (clause: string): string =>
    clause.replace(MENTION, (found, sudo = '', name: string, words: string, at: number) => {
      if (name !== program) return found;
      const after = words + clause.slice(at + found.length);
      return replace({ sudo, words, after, clause }) ?? found;
    });
  // The captured separators are at the odd positions.
  const parts = text.split(CLAUSE_END);
  return parts.map((part, at) => (at % 2 === 0 ? inClause(part) : part)).join('');
}

/** With `--site`, the user's other flags select the hub, so they fit a command "at the hub". */
function isForOwnHub(running: Command, clause: string): boolean {
  return running.opts()['site'] !== undefined && AT_HUB.test(clause);
}

/** The `flags` that the user has typed and the mentioned command lacks, each after a space. */
function missingFlags(
  running: Command,
  { after, clause }: Mention,
  flags: readonly string[],
): string {
  if (OTHER_CLUSTER.test(clause) && !isForOwnHub(running, clause)) return '';
  const [own = ''] = after.split(/["`\n]| skein | kubectl /);
  const missing = flags.filter((flag) => !own.includes(` ${flag}`));
  return missing.map((flag) => givenFlag(running, flag)).join('');
}

/** The flags that select a cluster, a node or a lab, and mean the same to both commands. */
function sharedFlags(running: Command, mentioned: Command, mention: string): string[] {
  const takes = (flag: string): boolean => findOption(mentioned, flag) !== undefined;
  if ([running, mentioned].every((command) => pathOf(command)[0] === 'lab')) {
    return ['--name'].filter(takes);
  }
  const isAtWitness =
    running.opts()['witness'] === true || OF_WITNESS.test(pathOf(running).join(' '));
  if (isAtWitness !== OF_WITNESS.test(mention)) return [];
  const asksSameSite = running.opts()['site'] !== undefined && takes('--site');
  const isSameCluster = running === mentioned || [running, mentioned].every(selectsOwnCluster);
  if (!asksSameSite && !isSameCluster) return [];
  return [...KUBECONFIG_FLAGS, ...NODE_FLAGS, '--site', '--to-kubeconfig', '--to-context'].filter(
    takes,
  );
}

/**
 * True if the command's kubeconfig selects the cluster that the command acts on. False with
 * `--site`, where it selects the hub, and for an import, where it selects the source.
 */
function selectsOwnCluster(command: Command): boolean {
  return command.opts()['site'] === undefined && !findOption(command, '--to-kubeconfig');
}

/**
 * Returns ` --flag value` if the user has typed the flag, else an empty string. A value from an
 * environment variable need not be repeated, since the user's shell still has the variable.
 */
function givenFlag(command: Command, flag: string): string {
  const key = findOption(command, flag)?.attributeName();
  if (key === undefined || command.getOptionValueSource(key) !== 'cli') return '';
  return ` ${flag} ${shellQuote(String(command.getOptionValue(key)))}`;
}
