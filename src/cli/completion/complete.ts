/** Answers a shell's request for completions, with names from the cluster that the line selects. */

import type { Command } from 'commander';
import { DEFAULT_DATA_DIR } from '../../control/client.ts';
import { askKubectl } from '../api/kubectl.ts';
import { type AccessFlags, kubectlFlagsOf } from '../cluster-access.ts';
import { type Candidate, type Completion, decideCompletion } from './decide-completion.ts';
import { FILES_ANSWER } from './scripts.ts';
import { splitLine } from './split-line.ts';

type Flags = Partial<AccessFlags> & { readonly namespace?: string; readonly site?: string };

/** The deadline for kubectl. It is short because the user's shell is blocked meanwhile. */
const DEADLINE_MS = 3000;
/**
 * Only names that match this are offered: Bash inserts a candidate without quoting it, and some
 * kinds allow any character in a name.
 */
const PLAIN_NAME = /^\w[\w@:./-]*$/;

/** Returns the lines of the answer. `replaced` is the end of the last word that the shell replaces. */
export async function complete(
  program: Command,
  line: string,
  replaced?: string,
): Promise<string[]> {
  const words = splitLine(line, process.env);
  const current = words.pop() ?? '';
  const programAt = words.findIndex((word) => !/^\w+=/.test(word));
  const completion = decideCompletion(program, words.slice(programAt + 1), current);
  const { known = [], prefix = '', mayBeFile } = completion;
  // Without a cluster, or without the right to list, the other candidates are still of use.
  const names = await readNames(completion).catch(() => []);
  const candidates: Candidate[] = [
    ...known,
    ...names.filter((name) => PLAIN_NAME.test(name)).map((word) => ({ word })),
  ];
  const keptLength = current.length - (replaced ?? current).length;
  const answers = candidates
    .filter(({ word }) => (prefix + word).startsWith(current))
    .map(({ word, about }) => (prefix + word).slice(keptLength) + (about ? `\t${about}` : ''));
  return answers.length === 0 && mayBeFile ? [FILES_ANSWER] : answers;
}

async function readNames({ command, flags: typed, source }: Completion): Promise<string[]> {
  if (source === undefined) return [];
  for (const { option, value } of typed) {
    if (value !== undefined) command.setOptionValueWithSource(option.attributeName(), value, 'cli');
  }
  const flags = { dataDir: DEFAULT_DATA_DIR, ...command.opts<Flags>() };
  const access = source === ':context' ? flags : await kubectlFlagsOf(command, flags);
  const list = async (...args: string[]): Promise<string[]> =>
    (await askKubectl({ ...access, deadlineMs: DEADLINE_MS }, ...args)).split('\n');
  if (source === ':context') return list('config', 'get-contexts', '-o=name');
  if (source === ':kind') {
    const resources = await list('api-resources', '--cached', '--verbs=list', '-o=name');
    return [...new Set(resources.map((resource) => resource.replace(/\..*/, '')))];
  }
  // The kubeconfig would give the names of the hub's objects, not those of the site.
  if (flags.site !== undefined) return [];
  const scope = flags.namespace === undefined ? [] : [`--namespace=${flags.namespace}`];
  const objects = await list('get', ...scope, '-o=name', '--', source);
  return objects.map((object) => object.slice(object.indexOf('/') + 1));
}
