/**
 * `skein images` and `skein image`: lists the images of all nodes, and loads images without a
 * registry.
 */

import { createReadStream } from 'node:fs';
import { access } from 'node:fs/promises';
import type { Command } from 'commander';
import { callControl, controlSocketPath, uploadControl } from '../control/client.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { localCommand, oneOf } from './arguments.ts';
import { describeImages, type ImagesReport } from './describe-images.ts';

const say = (line: string): void => void process.stdout.write(`${line}\n`);
const sayAside = (line: string): void => void process.stderr.write(`${line}\n`);
const outputFormat = oneOf('text', 'json');

/** Includes the time for nodes that do not answer. */
const LIST_DEADLINE_MS = 20_000;
/** Enough for a large image over a slow link. */
const SPREAD_DEADLINE_MS = 3_600_000;

type Listing = { readonly dataDir: string; readonly output: string };
type Loading = { readonly dataDir: string; readonly allNodes?: boolean };

/** Adds the commands to `program`. */
export function addImageCommands(program: Command): void {
  localCommand(
    program,
    'images [name]',
    'the images of all nodes: who has which, and how large they are',
  )
    .option('-o, --output <format>', 'text or json', outputFormat, 'text')
    .addHelpText(
      'after',
      '\n[name] shows only images whose name contains it. A node without an image brings it from one that has it, when no registry gives it.',
    )
    .action(async (name: string | undefined, { dataDir, output }: Listing) => {
      const report = await listImages(dataDir);
      say(output === 'json' ? JSON.stringify(report, null, 2) : describeImages(report, name));
      for (const one of report.nodes) {
        if ('error' in one) sayAside(`skein: ${one.node} does not answer: ${one.error}`);
      }
    });
  const image = program.command('image').description('put images into the cluster');
  localCommand(
    image,
    'load <file>',
    'put the images of an archive (docker save; - for standard input) on this node; others bring them when a pod needs them',
  )
    .option('--all-nodes', 'have every node bring them now')
    .addHelpText(
      'after',
      '\nAs in: docker save app:1 | skein image load -\nPods use it at once with a tag other than latest, or with imagePullPolicy: IfNotPresent.',
    )
    .action(async (path: string, flags: Loading) => load(path, flags));
}

const listImages = (dataDir: string): Promise<ImagesReport> =>
  callControl<ImagesReport>(controlSocketPath(dataDir), {
    method: 'GET',
    path: '/images',
    deadlineMs: LIST_DEADLINE_MS,
  });

async function load(path: string, { dataDir, allNodes = false }: Loading): Promise<void> {
  if (path !== '-') {
    await access(path).catch((cause: unknown) => {
      throw new SkeinError('config-invalid', `${path} cannot be read`, { cause });
    });
  }
  const source = path === '-' ? process.stdin : createReadStream(path);
  const socket = controlSocketPath(dataDir);
  const { names } = await uploadControl<{ names: string[] }>(socket, '/images', source);
  for (const name of names) say(`loaded ${name}`);
  if (!allNodes) return;
  const { nodes } = await listImages(dataDir);
  const failed = await Promise.all(
    nodes.flatMap(({ node }) => names.map((name) => copyToNode(socket, name, node))),
  );
  if (!failed.includes(true)) return;
  const text = 'not every node has the images; the others bring them when a pod needs them';
  throw new SkeinError('remote-failed', text);
}

/** Copies an image to a node; returns true after printing an error. */
async function copyToNode(socket: string, name: string, node: string): Promise<boolean> {
  try {
    const body = { name, node };
    const deadlineMs = SPREAD_DEADLINE_MS;
    await callControl(socket, { method: 'POST', path: '/images/spread', body, deadlineMs });
    say(`${node} has ${name}`);
    return false;
  } catch (error) {
    sayAside(`skein: ${node}: ${messageOf(error)}`);
    return true;
  }
}
