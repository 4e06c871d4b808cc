/**
 * `skein image`: lists the images of all nodes, loads images without a registry,
 * and removes them.
 */

import { createReadStream } from 'node:fs';
import { access } from 'node:fs/promises';
import type { Command } from 'commander';
import { callControl, controlSocketPath, uploadControl } from '../control/client.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import type {
  LoadedArchive,
  RemovalOnNode,
  Taken,
  TakeOrder,
} from '../node/agents/cluster-images.ts';
import { localCommand, outputOption } from './arguments.ts';
import { describeImages, onlyPinned } from './describe-images.ts';
import { listImages } from './list-images.ts';
import { clusterCommand, localNode, nodeOf } from './node-access.ts';
import { say, sayAside } from './output.ts';

const REMOVE_DEADLINE_MS = 130_000;
/** Enough for a large image over a slow link. */
const SPREAD_DEADLINE_MS = 3_600_000;

type Listing = { readonly output: string; readonly pinned?: boolean };
type Loading = { readonly dataDir: string; readonly allNodes?: boolean };
/** The answer to an upload. It lacks `images` if it comes from a worker or from release 0.4.0. */
type Uploaded = Pick<LoadedArchive, 'names'> &
  Partial<LoadedArchive> & { readonly warning?: string };

export function addImageCommands(program: Command): void {
  const image = program
    .command('image')
    .description('list the images of the cluster, load images into it, or remove them');
  clusterCommand(
    image,
    'list [name]',
    'list the images of all nodes, with their sizes and the nodes that have them',
  )
    .option(
      '--pinned',
      'only pinned images: those from skein image load or a Bundle, which garbage collection never removes',
    )
    .addOption(outputOption())
    .addHelpText(
      'after',
      '\nWith [name], only images whose name contains it are listed.\nA node fetches an image from another node when no registry provides it.',
    )
    .action(async (name: string | undefined, { output, pinned }: Listing, command: Command) => {
      const all = await listImages(nodeOf(command));
      const report = pinned ? onlyPinned(all) : all;
      say(output === 'json' ? JSON.stringify(report, null, 2) : describeImages(report, name));
      for (const one of report.nodes) {
        if ('error' in one) sayAside(`skein: ${one.node} does not answer: ${one.error}`);
      }
    });
  localCommand(
    image,
    'load <file>',
    'load the images of a `docker save` archive (- for standard input) on this node; other nodes fetch them when a pod needs them',
  )
    .option('--all-nodes', 'copy the images to every node now')
    .addHelpText(
      'after',
      '\nPods use an image at once with a tag other than latest, or with imagePullPolicy: IfNotPresent.\nThe images are pinned: nodes keep them until skein image remove.',
    )
    .action(async (path: string, flags: Loading) => load(path, flags));
  localCommand(
    image,
    'remove <image...>',
    'unpin images, by name or id, and remove them from every node',
  )
    .addHelpText(
      'after',
      '\nA node keeps an image that a container uses, and collects it later like any other.',
    )
    .action(async (names: string[], { dataDir }: Loading) => remove(names, dataDir));
}

async function load(path: string, { dataDir, allNodes = false }: Loading): Promise<void> {
  if (path !== '-') {
    await access(path).catch((cause: unknown) => {
      throw new SkeinError('config-invalid', `${path} cannot be read`, { cause });
    });
  }
  const source = path === '-' ? process.stdin : createReadStream(path);
  const socket = controlSocketPath(dataDir);
  const { names, images, warning } = await uploadControl<Uploaded>(socket, '/images', source);
  for (const name of names) say(`loaded ${name}`);
  if (warning !== undefined) sayAside(`skein: ${warning}`);
  if (!allNodes) return;
  const { nodes } = await listImages(localNode(dataDir));
  const copies = await Promise.all(
    nodes.flatMap(({ node }) =>
      names.map((name) => copyToNode(socket, node, { name, loaded: images?.[name] })),
    ),
  );
  for (const [text, same] of Map.groupBy(copies, (copy) => copy.warning)) {
    if (text) sayAside(`skein: warning: ${same.map((copy) => copy.node).join(', ')}: ${text}`);
  }
  const lacking = new Set(copies.flatMap((copy) => (copy.hasFailed ? copy.node : [])));
  if (lacking.size === 0) return;
  const text = `not all images were copied to ${[...lacking].join(', ')}; run this again later. Until then, a node fetches a missing image from another node when a pod needs it`;
  throw new SkeinError('remote-failed', text);
}

/** Copies an image to a node; prints the error if that fails. */
async function copyToNode(
  socket: string,
  node: string,
  order: TakeOrder,
): Promise<Partial<Taken> & { readonly node: string; readonly hasFailed?: true }> {
  try {
    const body = { ...order, node };
    const deadlineMs = SPREAD_DEADLINE_MS;
    const taken = await callControl<Taken>(socket, {
      method: 'POST',
      path: '/images/spread',
      body,
      deadlineMs,
    });
    say(`${node} has ${order.name}`);
    return { ...taken, node };
  } catch (error) {
    sayAside(`skein: ${node}: ${messageOf(error)}`);
    return { node, hasFailed: true };
  }
}

async function remove(names: readonly string[], dataDir: string): Promise<void> {
  const problems: string[] = [];
  for (const name of names) {
    const { nodes } = await callControl<{ nodes: RemovalOnNode[] }>(controlSocketPath(dataDir), {
      method: 'POST',
      path: '/images/remove',
      body: { name },
      deadlineMs: REMOVE_DEADLINE_MS,
    });
    for (const one of nodes) {
      if ('error' in one) {
        problems.push(
          `${one.node} may still have ${name} (${one.error}); run this again when ${one.node} works`,
        );
      } else if (one.removal === 'removed') say(`${one.node}: removed ${name}`);
      else if (one.removal === 'in-use')
        say(`${one.node}: unpinned ${name}, which a container uses`);
    }
    if (nodes.every((one) => 'removal' in one && one.removal === 'absent')) {
      problems.push(`no node has ${name}; for names and ids, see: skein image list`);
    }
  }
  if (problems.length > 0) throw new SkeinError('remote-failed', problems.join('; '));
}
