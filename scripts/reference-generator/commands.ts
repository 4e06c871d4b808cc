/** Every command with its own help, as `--help` prints it. */

import type { Command } from 'commander';
import { allCommands, isSettingFlag, takesSettings } from '../lib/package/manual.ts';
import { blocks, code, item, sentence, wrap } from './markdown.ts';

const HELP_COLUMNS = 110;

/** The generated part of commands.md. Changes how the commands of `program` print their help. */
export function commandsText(program: Command): string {
  const commands = allCommands(program).slice(1);
  const topLevel = commands.filter(([, command]) => command.parent === program);
  const groups = Map.groupBy(topLevel, ([, command]) => command.helpGroup());
  const index = [...groups].map(([heading, members]) => {
    const items = members.map(([path, command]) =>
      item(`[${code(path)}](#${path.replaceAll(' ', '-')}): ${sentence(command.summary())}`),
    );
    return blocks(`**${heading}**`, items.join('\n'));
  });
  const sections = commands.map(([path, command]) =>
    blocks(
      `${command.parent === program ? '##' : '###'} ${path}`,
      wrap(sentence(command.description())),
      `\`\`\`text\n${helpOf(command)}\n\`\`\``,
      takesSettings(command) ? 'It also takes all [settings](settings.md#all-settings).' : '',
    ),
  );
  return blocks(...index, ...sections);
}

/**
 * Returns the command's help without the parts that the page shows elsewhere: the description, the
 * subcommands and the settings.
 */
function helpOf(command: Command): string {
  const hasSettings = takesSettings(command);
  let text = '';
  command
    .configureHelp({
      helpWidth: HELP_COLUMNS,
      commandDescription: () => '',
      visibleCommands: () => [],
      visibleOptions: ({ options }) =>
        options.filter((option) => !option.hidden && !(hasSettings && isSettingFlag(option))),
    })
    .configureOutput({
      writeOut(part) {
        text += part;
      },
    })
    .outputHelp();
  return text.trim().replace(/\n{3,}/g, '\n\n');
}
