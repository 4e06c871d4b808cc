/** The flags of `skein fleet apply` that choose the images which a Bundle carries. */

import type { Command } from 'commander';
import type { AccessFlags } from '../../../cli/cluster-access.ts';
import { repeated } from './rollout-flags.ts';

export type ImageFlags = AccessFlags & {
  readonly image?: readonly string[];
  readonly images: boolean;
};

/** Adds the flags to `command`, and returns it. */
export function addImageFlags(command: Command): Command {
  return command
    .option(
      '--image <name>',
      'also send this image from the hub to the sites, under its original name; needed for the images of a chart; may be repeated',
      repeated,
    )
    .option('--no-images', "let the sites pull the manifests' images themselves");
}
