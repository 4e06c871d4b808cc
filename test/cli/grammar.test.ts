/** The rules that hold for every command. A new command follows them, or is listed here. */

import type { Command } from 'commander';
import t from 'tap';
import { allCommands } from '../../scripts/lib/package/manual.ts';
import { findCommand, findOption, pathOf } from '../../src/cli/command-tree.ts';
import { splitLine } from '../../src/cli/completion/split-line.ts';
import { examplesOf, helpOf } from '../../src/cli/help/apply-help.ts';
import { createProgram } from '../../src/cli/program.ts';
import { readSpelling } from '../../src/cli/released-spellings.ts';
import { GROUPS } from '../../src/extension/command-help.ts';
import { FEATURES } from '../../src/features/index.ts';

/** The commands without `-o json`, by the reason. */
const WITHOUT_JSON = {
  'prints one value or file, in the format that its consumer needs': `completion, fleet token,
    kubeconfig, lab kubeconfig, lab logs, sandbox wait, secrets key, service, snapshot save,
    support-bundle, token create, ui`,
  'runs a process': 'join, lab exec, sandbox, sandbox run, up',
  'makes a change, and another command reports the state': `backup run, fleet accept, fleet access,
    fleet announce, fleet apply, fleet hold, fleet join, fleet kubeconfig, fleet leave, fleet pause,
    fleet release, fleet resume, fleet revoke, fleet rotate hub, fleet rotate site,
    fleet token withdraw, fleet undo, fleet upgrade, image load, image remove, lab add, lab clock,
    lab cpu, lab cut, lab delay, lab disk, lab down, lab exhaust-descriptors, lab heal, lab hollow,
    lab hollow cut, lab hollow heal, lab hollow kill, lab hollow start, lab isolate, lab kill,
    lab load-image, lab mtu, lab pause, lab readdress, lab resume, lab stall, lab start, lab stop,
    lab up, network add-family, network add-range, remove, reset, rotate, sandbox kill,
    sandbox start, token revoke, token rotate-key, uninstall, upgrade keys add,
    upgrade keys remove, volume undelete, witness add, witness leave, witness trust`,
};

/** The commands without `--kubeconfig`, by the reason; apart from those of labs and sandboxes. */
const WITHOUT_KUBECONFIG = {
  'needs no cluster': 'completion, service, verify',
  "uses a machine's files, addresses or Docker": `doctor, image load, image remove, join,
    lost-writes, network add-family, recover, reset, snapshot list, snapshot save, support-bundle,
    uninstall, up, witness leave, witness list, witness trust`,
  "reads or changes the cluster's keys": `backup create, fleet join, fleet leave, fleet rotate hub,
    fleet rotate site, kubeconfig, rotate, secrets disable, secrets enable, secrets key,
    secrets rotate, secrets status, token rotate-key`,
  'decides who is a member': 'remove, token create, token list, token revoke, witness add',
};

const COLUMNS = 80;
const program = await createProgram(FEATURES);
const commands = commandsOf(program);
/** A noun that only groups verbs has no flags. `sandbox` runs without any. */
const runnable = commands.filter(
  (one) => one.commands.length === 0 || one.options.length > 0 || one.name() === 'sandbox',
);

function commandsOf(root: Command): Command[] {
  return allCommands(root)
    .slice(1)
    .map(([, command]) => command);
}

const nameOf = (command: Command): string => pathOf(command).join(' ');
const namesIn = (table: object): string[] => Object.values(table).join().split(/,\s*/).sort();
const lacking = (flag: string): string[] =>
  runnable
    .filter((one) => !findOption(one, flag))
    .map(nameOf)
    .sort();

function helpText(command: Command): string {
  let text = '';
  const writeOut = (part: string): void => {
    text += part;
  };
  command.configureOutput({ writeOut, getOutHelpWidth: () => COLUMNS }).outputHelp();
  return text;
}

t.test('grammar: the help is grouped by task, and has no released spelling', async (t) => {
  const text = helpText(program);
  t.strictSame(text.match(/^\S.*(?=:$)/gm), ['Options', ...Object.values(GROUPS)]);
  t.notMatch(text, /^ +(images|backups|snapshots|__complete) /m);
  t.strictSame(
    text.split('\n').filter((line) => line.length > COLUMNS),
    [],
  );
});

t.test(
  "grammar: every command has one line in its parent's help, and examples in its own",
  async (t) => {
    const faulty = commands.filter((command) => {
      const lines = helpText(command.parent ?? program)
        .replace(/ +/g, ' ')
        .split('\n');
      const hasLine = lines.includes(` ${command.name()} ${helpOf(command)?.summary}`);
      return !hasLine || !/\nExamples:\n {2}# .+\n.*skein /.test(helpText(command));
    });
    t.strictSame(faulty.map(nameOf), []);
  },
);

t.test('grammar: every example parses, and calls the command that shows it', async (t) => {
  const inert = await createProgram(FEATURES);
  let called = '';
  for (const command of commandsOf(inert)) command.exitOverride();
  // The program's hook runs after all parsing, and before any other hook or the action.
  const parsed = new Error('parsed');
  inert.exitOverride().hook('preAction', (_program, command) => {
    called = nameOf(command);
    throw parsed;
  });
  for (const command of commands) {
    for (const [, line] of examplesOf(command)) {
      const [, call = ''] = /\bskein ([^|>)]+)/.exec(line) ?? [];
      const words = splitLine(call.trim(), {});
      const outcome = await inert.parseAsync(words, { from: 'user' }).catch((error) => error);
      const isCurrent = readSpelling(inert, words).words.join() === words.join();
      t.ok(outcome === parsed && called.startsWith(nameOf(command)) && isCurrent, line);
    }
  }
});

t.test('grammar: every command that lists or reports takes -o json', async (t) => {
  t.strictSame(lacking('-o'), namesIn(WITHOUT_JSON));
  const formats = runnable.flatMap((one) => findOption(one, '-o')?.parseArg?.('json', '') ?? []);
  t.strictSame(new Set(formats), new Set(['json']));
});

t.test(
  'grammar: every command that only needs the API takes --kubeconfig and --context',
  async (t) => {
    for (const flag of ['--kubeconfig', '--context']) {
      const local = lacking(flag).filter((name) => !/^(lab|sandbox)\b/.test(name));
      t.strictSame(local, namesIn(WITHOUT_KUBECONFIG), flag);
    }
  },
);

t.test("grammar: the core's help names no command of a feature", async (t) => {
  t.notMatch(helpText(await createProgram([])), /^ +(fleet|chaos|volume) /m);
});

t.test('grammar: an unknown verb of backup may be the name of a file', async (t) => {
  const { command } = findCommand(await createProgram(FEATURES), ['backup']);
  const errors: string[] = [];
  command.exitOverride().configureOutput({ writeErr: (text) => errors.push(text) });
  await t.rejects(command.parseAsync(['nightly'], { from: 'user' }));
  t.match(errors.join(''), /backup create <file>/);
});
