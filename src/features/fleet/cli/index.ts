/** The commands of the feature `fleet`, and their help. */

import { GROUPS, type HelpTable } from '../../../extension/command-help.ts';
import type { CommandsExtension } from '../../../extension/feature.ts';
import { addFleetCommands } from './fleet-command.ts';

const HELP: HelpTable = {
  fleet: {
    summary: 'manage many clusters from one hub',
    group: GROUPS.cluster,
  },
  'fleet status': {
    summary: 'show the sites and roll-outs',
    group: 'Manage sites, at the hub',
    argumentNames: ['sites.skein.io'],
    examples: {
      'List the sites that need attention': 'skein fleet status --unhealthy',
      'Follow a roll-out': 'skein fleet status bundle/shop',
    },
  },
  'fleet token': {
    summary: 'print a token with which a site joins',
    group: 'Manage sites, at the hub',
    examples: {
      'Invite ten sites of a region': 'skein fleet token --uses 10 --label region=north',
    },
  },
  'fleet token list': {
    summary: 'list the tokens',
    examples: { 'See which tokens still admit sites': 'skein fleet token list' },
  },
  'fleet token withdraw': {
    summary: 'stop further sites from joining with a token',
    examples: { 'Withdraw a token by its id in the list': 'skein fleet token withdraw "$ID"' },
  },
  'fleet kubeconfig': {
    summary: 'add a context for each site to your kubeconfig',
    group: 'Manage sites, at the hub',
    argumentNames: ['sites.skein.io'],
    examples: {
      "Add all sites of the current context's hub": 'skein fleet kubeconfig',
      'Add the sites of a region': 'skein fleet kubeconfig -l region=north',
    },
  },
  'fleet accept': {
    summary: 'admit a site again after a restore',
    group: 'Manage sites, at the hub',
    argumentNames: ['sites.skein.io'],
    examples: {
      'Admit a restored site': 'skein fleet accept shop-7',
      'Admit all sites after a restore of the hub': 'skein fleet accept --all',
    },
  },
  'fleet revoke': {
    summary: 'cut a site off',
    group: 'Manage sites, at the hub',
    argumentNames: ['sites.skein.io'],
    examples: { 'Delete a Site, and leave its workloads running': 'skein fleet revoke shop-7' },
  },
  'fleet announce': {
    summary: 'tell all sites further addresses of the hub',
    group: 'Manage sites, at the hub',
    examples: { 'Prepare a move of the hub': 'skein fleet announce hub.example.com' },
  },
  'fleet rotate': {
    summary: 'replace the key of a hub or of a site',
    group: 'Manage sites, at the hub',
  },
  'fleet rotate hub': {
    summary: "replace the hub's key",
    examples: {
      "Prepare the hub's next key": 'sudo skein fleet rotate hub',
      'After a backup, put that key in use': 'sudo skein fleet rotate hub --finish',
    },
  },
  'fleet rotate site': {
    summary: "replace this site's key",
    examples: { 'At a site, replace its key': 'sudo skein fleet rotate site' },
  },
  'fleet apply': {
    summary: 'roll out manifests or a chart to sites',
    group: 'Roll out, at the hub',
    examples: {
      'Roll a folder out to all sites, and wait': 'skein fleet apply ./shop --to all --wait',
      'Begin with the test sites': 'skein fleet apply ./shop --to region=north --wave ring=test',
    },
  },
  'fleet diff': {
    summary: 'show what apply would change at each site',
    group: 'Roll out, at the hub',
    flagNames: { '--at': 'sites.skein.io' },
    examples: { 'See the changes at one site': 'skein fleet diff ./shop --at shop-7' },
  },
  'fleet pause': {
    summary: 'pause a roll-out',
    group: 'Roll out, at the hub',
    argumentNames: ['bundles.skein.io'],
    examples: { 'Pause the Bundle shop': 'skein fleet pause shop' },
  },
  'fleet resume': {
    summary: 'go on with a paused roll-out',
    group: 'Roll out, at the hub',
    argumentNames: ['bundles.skein.io'],
    examples: { 'Go on, and show the progress': 'skein fleet resume shop --wait' },
  },
  'fleet undo': {
    summary: 'return all sites to the previous good revision',
    group: 'Roll out, at the hub',
    argumentNames: ['bundles.skein.io'],
    examples: { 'Take a bad revision back': 'skein fleet undo shop --wait' },
  },
  'fleet upgrade': {
    summary: 'install a release of Skein at sites, in waves',
    group: 'Roll out, at the hub',
    examples: {
      'On a replica of the hub, upgrade all sites':
        'sudo skein fleet upgrade skein_amd64.deb --to all',
    },
  },
  'fleet join': {
    summary: 'make this cluster a site of a hub',
    group: 'At a site',
    examples: {
      'Join with a token of the hub': 'sudo skein fleet join --token-file token.txt --name shop-7',
    },
  },
  'fleet leave': {
    summary: 'leave the hub, and keep the workloads',
    group: 'At a site',
    examples: { "End the hub's rights here": 'sudo skein fleet leave' },
  },
  'fleet access': {
    summary: "let the hub's users in, or shut them out",
    group: 'At a site',
    argumentNames: ['clusterroles'],
    examples: {
      'Let them read': 'skein fleet access view',
      'Shut them out': 'skein fleet access none',
    },
  },
  'fleet hold': {
    summary: 'keep a Bundle as it is',
    group: 'At a site',
    argumentNames: ['sitebundles.skein.io'],
    examples: { 'Postpone the changes of the Bundle shop': 'skein fleet hold shop' },
  },
  'fleet release': {
    summary: 'let a held Bundle follow the hub again',
    group: 'At a site',
    argumentNames: ['sitebundles.skein.io'],
    examples: { 'Take the postponed changes': 'skein fleet release shop' },
  },
};

export const commands: CommandsExtension = { add: addFleetCommands, help: HELP };
