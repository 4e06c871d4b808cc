/** `skein fleet token`, with `list` and `withdraw`. */

import { type Command, Option } from 'commander';
import { outputOption, seconds, wholeNumber } from '../../../cli/arguments.ts';
import { clusterCommand, nodeOf, nodeToChange } from '../../../cli/node-access.ts';
import { formatTable, printSecret, say, sayAside } from '../../../cli/output.ts';
import {
  addLabels,
  addValues,
  callMembership,
  type SiteFlags,
  sayOutcome,
} from './call-membership.ts';

type TokenFlags = SiteFlags & { readonly ttl: number; readonly uses: number };

export function addTokenCommand(fleet: Command): void {
  const about = 'make this cluster a hub, and print a token with which a site joins it';
  const token = clusterCommand(fleet, 'token', about)
    .addOption(
      new Option('--ttl <duration>', 'how long the token is valid')
        .argParser(seconds)
        .default(86_400, '24h'),
    )
    .option('--uses <count>', 'how many sites can join with the token', wholeNumber, 1)
    .option(
      '--address <host[:port]>',
      "where sites reach the hub; repeatable (default: the announced addresses, or the replicas')",
      addValues,
    )
    .option('--name <site>', 'admit only a site of this name')
    .option(
      '--label <key=value>',
      'give the site these labels, and no others; repeatable',
      addLabels,
    )
    .action(printToken);
  token.hook('preSubcommand', () => {
    const given = token.options.find(
      (one) => token.getOptionValueSource(one.attributeName()) === 'cli',
    );
    if (given) token.error(`error: ${given.long} has no effect before a subcommand`);
  });
  clusterCommand(token, 'list', 'list the tokens, without their secrets')
    .addOption(outputOption())
    .action(listTokens);
  clusterCommand(token, 'withdraw <id>', 'stop further sites from joining with a token').action(
    async (id: string, _flags, command: Command) =>
      sayOutcome(await callMembership(nodeToChange(command), 'withdraw', { id })),
  );
}

async function printToken(flags: TokenFlags, command: Command): Promise<void> {
  const { ttl: ttlSeconds, uses, address: addresses, name: site, label: labels } = flags;
  const order = { ttlSeconds, uses, addresses, site, labels };
  const { token, lines } = await callMembership(nodeToChange(command), 'token', order);
  printSecret(`${token}\n`);
  sayAside(lines.join('\n'));
}

async function listTokens(
  { output }: { readonly output: string },
  command: Command,
): Promise<void> {
  const { formatLabels } = await import('../../../resources/common/labels.ts');
  const { tokens } = await callMembership(nodeOf(command), 'tokens', {});
  if (output === 'json') return say(JSON.stringify({ tokens }, null, 2));
  const rows = tokens.map(({ id, expires, uses, site, labels }) => [
    id,
    expires,
    uses,
    site,
    labels && formatLabels(labels),
  ]);
  say(formatTable(['ID', 'EXPIRES', 'USES', 'NAME', 'LABELS'], rows));
}
