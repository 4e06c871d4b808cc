/** Generates the manual page and the default configuration from the CLI's help texts. Pure. */

import type { Command, Option } from 'commander';
import { helpOf } from '../../../src/cli/help/apply-help.ts';
import { flagOf, SETTING_KEYS, SETTINGS } from '../../../src/settings/settings.ts';

const FILES = {
  '/etc/skein/config.yaml': 'The settings of the node.',
  '/etc/skein/manifests': 'Manifests that are applied at every start and kept applied.',
  '/etc/skein/registries.yaml': 'Mirrors, credentials and authorities of registries.',
  '/var/lib/skein': 'The data of the node.',
  '/usr/share/doc/skein': 'The documentation.',
};
const SETTING_FLAGS: ReadonlySet<string | undefined> = new Set(SETTING_KEYS.map(flagOf));

/** Returns `command` and all commands below it, each with the words that call it. */
export function allCommands(command: Command, path = command.name()): [string, Command][] {
  const visible = command.createHelp().visibleCommands(command);
  const below = command.commands.filter((sub) => visible.includes(sub));
  return [[path, command], ...below.flatMap((sub) => allCommands(sub, `${path} ${sub.name()}`))];
}

/** True if the flag has the name of a node's setting. */
export const isSettingFlag = ({ long }: Option): boolean => SETTING_FLAGS.has(long);

/** True if `command` takes all settings of a node. */
export const takesSettings = (command: Command): boolean =>
  command.options.filter(isSettingFlag).length === SETTING_FLAGS.size;

/** Returns skein(8) in the format of man(7). Settings are listed once, not with each command. */
export function manualPage(program: Command, date: Date): string {
  const help = program.createHelp();
  const settings = new Set<string>();
  const commands = allCommands(program)
    .slice(1)
    .flatMap(([path, command]) => {
      const lines = [`.SS ${roff(`${path} ${command.usage()}`)}`, roff(command.description())];
      const hasSettings = takesSettings(command);
      if (hasSettings) lines.push('.PP', 'Also takes the SETTINGS below.');
      for (const option of command.options.filter(({ hidden }) => !hidden)) {
        const text = item(option.flags, help.optionDescription(option));
        if (hasSettings && isSettingFlag(option)) settings.add(text);
        else lines.push(text);
      }
      for (const [purpose, line] of Object.entries(helpOf(command)?.examples ?? {})) {
        // A plain apostrophe may be typeset as a curly one, which a shell does not take for a quote.
        lines.push('.TP', roff(`${purpose}:`), roff(line).replaceAll("'", '\\(aq'));
      }
      return lines;
    });
  return `.TH SKEIN 8 ${date.toISOString().slice(0, 10)} "Skein ${program.version()}"
.ad l
.nh
.SH NAME
skein \\- run and manage a node of a Skein cluster
.SH SYNOPSIS
.B skein
.I command
.RI [ options ]
.SH DESCRIPTION
${roff(program.description())}
.SH COMMANDS
${commands.join('\n')}
.SH SETTINGS
${roff('A flag wins over its variable, and that over the file, whose keys are named as in dataDir for --data-dir.')}
${[...settings].join('\n')}
.SH FILES
${Object.entries(FILES)
  .map(([path, about]) => item(path, about))
  .join('\n')}
.SH SEE ALSO
.BR kubectl (1),
.BR containerd (8),
.BR dockerd (8)
`;
}

/** Returns a config.yaml that names every setting and sets none. */
export function defaultConfiguration(): string {
  const settings = SETTING_KEYS.map((key) => {
    const { describe, shownDefault } = SETTINGS[key];
    const about = `${describe} (default: ${shownDefault})`;
    return `${about.replace(/(.{1,98}|\S+)(?: |$)/g, '# $1\n')}#${key}:\n`;
  });
  const title = '# The settings of this node. After a change: systemctl restart skein\n';
  return [title, ...settings].join('\n');
}

const item = (term: string, text: string): string => `.TP\n\\fB${roff(term)}\\fR\n${roff(text)}`;

function roff(text: string): string {
  return text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replace(/`([^`]+)`/g, '\\fB$1\\fR')
    .replace(/^[.']/gm, '\\&$&')
    .replace(/,(?=\S)/g, ',\\:');
}
