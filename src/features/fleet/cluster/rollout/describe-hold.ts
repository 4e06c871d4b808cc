/** Says which removal of a Bundle waits for a person, at the hub or at its sites. Pure. */

import { confirmCommand } from '../../../../resources/common/removal.ts';
import type { WithdrawalDecision } from './decide-withdrawal.ts';
import type { Standing } from './plan.ts';

export type Holds = Pick<WithdrawalDecision, 'held'> & {
  /** The names of the objects that the held sites would lose. */
  readonly objects: readonly string[];
  readonly standings: readonly Standing[];
  /** True if the Bundle has an overlay that skips sites. Default: false. */
  readonly skips?: boolean;
};

const NAMES_MAX = 10;

/** A message that ends with the command to confirm; undefined if nothing is held. */
export function describeHold(
  bundle: string,
  { held, objects, standings, skips }: Holds,
): string | undefined {
  const command = (token: string) => confirmCommand(`bundle/${bundle}`, token);
  if (held !== undefined) {
    const cause = skips
      ? 'An overlay skips, or the selector no longer matches,'
      : 'The selector no longer matches';
    const doubt = held.sites.some((one) => one.hasStaleLabels)
      ? ' The hub may have lost a change of labels, as in a restore.'
      : '';
    return `${cause} ${sitesIn(held.sites)}, which would remove ${some(objects) || 'all objects of the Bundle'}, except for data.${doubt} Nothing is removed or updated there; correct the selector or the Sites' labels, or confirm with: ${command(held.token)}`;
  }
  const holding = standings
    .filter((one) => one.removalToken !== undefined)
    .sort((a, b) => (a.site.name < b.site.name ? -1 : 1));
  const { removalToken, message = '' } = holding[0] ?? {};
  if (removalToken === undefined) return undefined;
  const alike = holding.filter((one) => one.removalToken === removalToken);
  const others = holding.length - alike.length;
  // Cut off the remedy at the end of the site's message. A site may be stolen, so the hub does not
  // show its users a command that the site has written.
  const cause = message.replace(/; [^;]*$/, '');
  const more = others > 0 ? `. Other removals are held at ${others} more of the sites` : '';
  return `A removal is held at ${sitesIn(alike)}: ${cause}${more}; correct the Bundle or the Sites' labels, or confirm with: ${command(removalToken)}`;
}

const sitesIn = (all: readonly Standing[]): string =>
  `${all.length === 1 ? 'the site' : 'the sites'} ${some(all.map(({ site }) => site.name))}`;

function some(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return names.slice(0, NAMES_MAX).join(', ') + more;
}
