/** Every setting of a node, in the order of the alphabet. */

import { messageOf } from '../../src/lib/errors.ts';
import {
  flagOf,
  SETTING_KEYS,
  SETTINGS,
  type Setting,
  variableOf,
} from '../../src/settings/settings.ts';
import { code, item, sentence, wrap } from './markdown.ts';

/** The generated part of settings.md. */
export function settingsText(): string {
  const items = SETTING_KEYS.toSorted().map((key) => {
    const setting: Setting = SETTINGS[key];
    const { describe, shownDefault } = setting;
    const shown = /^none$| /.test(shownDefault) ? shownDefault : code(shownDefault);
    const names = item(`**${code(flagOf(key))}**, ${code(key)}, ${code(variableOf(key))}\\`);
    const also = setting.alias ? [`Also called ${code(`--${setting.alias}`)}`] : [];
    const sentences = [describe, ...validValues(setting), ...also, `Default: ${shown}`].map(
      sentence,
    );
    return `${names}\n${wrap(`  ${sentences.join(' ')}`, '  ')}`;
  });
  return items.join('\n');
}

/**
 * Describes a setting's valid values: the range of a number, or the choices if the description does
 * not name them all. They are parsed from the error that `read` throws for an invalid value.
 */
function validValues({ read, describe }: Setting): string[] {
  const refusal = refusalOf(read, '2') ?? refusalOf(read, '?') ?? '';
  const [, range] = /^expected a whole number (.*)/.exec(refusal) ?? [];
  if (range !== undefined) return [`Values: ${range}`];
  const choices = /^expected one of ([^;]*)/.exec(refusal)?.[1]?.split(', ') ?? [];
  const areNamed = choices.every((choice) => describe.includes(choice));
  return areNamed ? [] : [`Values: ${choices.map(code).join(', ')}`];
}

function refusalOf(read: Setting['read'], value: string): string | undefined {
  try {
    read(value);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}
