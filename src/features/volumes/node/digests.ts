/** Finds the chunks in which two copies differ. Each node reads its own, and only digests cross the link. */

import { randomUUID } from 'node:crypto';
import { rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { systemClock, TIMEOUT_MS_MAX } from '../../../lib/clock.ts';
import { runCommand } from '../../../lib/linux/command.ts';
import { Slots } from '../../../lib/slots.ts';
import { DIGESTS_EXPORT, SCRUB_EXPORT, SIZE_BYTES_MAX } from './block-graph.ts';
import { digestsBytes } from './digest-format.ts';
import { fetchExport } from './fetch-export.ts';
import { shareFile } from './run-files.ts';
import type { Peer } from './steps.ts';

export type Scan = {
  readonly image: string;
  readonly sizeBytes: number;
  /** The run directory of the session or receiver. */
  readonly directory: string;
  readonly signal: AbortSignal;
  /** Set for a scrub. Without it the scan is for a catch-up, and reads as fast as it can. */
  readonly scrub?: ScrubScan;
};

export type ScrubScan = { readonly run: string; readonly bytesPerSecond: number };

/**
 * A set of chunks. `commands` is the path of a file of qemu-io commands that write to each chunk.
 * The caller removes that file.
 */
export type Chunks = { readonly commands: string; readonly bytes: number };

const WORKER = fileURLToPath(new URL('./digest-worker.ts', import.meta.url));
const FETCH_DEADLINE_MS = 600_000;

/** Limits concurrent scans. A node that returns has to read all its copies, from a single disk. */
const scans = new Slots(systemClock, { slotsMax: 2, heldMsMax: 600_000 });
/** Scrubs have their own queue, so that no catch-up waits for one. */
const scrubs = new Slots(systemClock, { slotsMax: 1, heldMsMax: 6 * 3_600_000 });

/** The export at which a receiver offers the digests of this scan. */
export function exportOf({ scrub }: Scan): string {
  return scrub ? SCRUB_EXPORT + scrub.run : DIGESTS_EXPORT;
}

/**
 * Computes the digests of the image, and resolves with the name of their file in `directory`. The
 * file is sparse and sized for the largest volume, so it stays valid if the image grows.
 */
export async function writeDigests(scan: Scan): Promise<string> {
  const name = await newDigestFile(scan.directory, SIZE_BYTES_MAX);
  const path = join(scan.directory, name);
  await inTurn(scan, () => runWorker(scan, 'digest', [path])).catch(async (error: unknown) => {
    await rm(path, { force: true });
    throw error;
  });
  return name;
}

/** Compares the image with the digests of `peer`. */
export async function findDifferences(scan: Scan, peer: Peer): Promise<Chunks> {
  const { directory, sizeBytes, signal } = scan;
  const digests = join(directory, await newDigestFile(directory, sizeBytes));
  const range = { offset: 0, size: digestsBytes(sizeBytes) };
  const source = { directory, exportName: exportOf(scan), range };
  try {
    await fetchExport(peer, digests, { ...source, signal, deadlineMs: FETCH_DEADLINE_MS });
    return await inTurn(scan, () => listChunks(scan, 'compare', digests));
  } finally {
    await rm(digests, { force: true });
  }
}

/**
 * The chunks that may hold data other than zeros. It asks the file system (SEEK_DATA), and does not
 * read the image.
 */
export function findUsed(scan: Scan): Promise<Chunks> {
  return listChunks(scan, 'used');
}

function inTurn<T>({ scrub, signal }: Scan, work: () => Promise<T>): Promise<T> {
  return (scrub ? scrubs : scans).run(work, signal);
}

/**
 * Creates an empty digest file with a unique name. A digest worker from before a restart of the
 * Skein process may still be writing to an older file.
 */
async function newDigestFile(directory: string, imageBytes: number): Promise<string> {
  const name = `digests-${randomUUID()}`;
  await shareFile(join(directory, name), '');
  await truncate(join(directory, name), digestsBytes(imageBytes));
  return name;
}

async function listChunks(scan: Scan, task: string, ...more: string[]): Promise<Chunks> {
  const commands = join(scan.directory, `chunks-${randomUUID()}`);
  try {
    const printed = await runWorker(scan, task, [commands, ...more]);
    return { commands, bytes: Number.parseInt(printed, 10) };
  } catch (error) {
    await rm(commands, { force: true });
    throw error;
  }
}

function runWorker(scan: Scan, task: string, files: readonly string[]): Promise<string> {
  const rate = String(scan.scrub?.bytesPerSecond ?? Infinity);
  const args = [WORKER, task, scan.image, String(scan.sizeBytes), rate, ...files];
  return runCommand(process.execPath, args, { signal: scan.signal, deadlineMs: TIMEOUT_MS_MAX });
}
