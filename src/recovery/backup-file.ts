/**
 * Backup files: a file under its final name is complete, and everything read from one is verified.
 */

import { createHash, randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { type FileHandle, open, rename, rm } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { SkeinError } from '../lib/errors.ts';
import { exists } from '../lib/missing-files.ts';
import { syncDirectory } from '../lib/private-file.ts';
import { type SnapshotSurvey, surveySnapshot } from '../store/snapshot.ts';
import { type BackupHeader, BackupReader } from './backup-format.ts';
import { decryptKeys } from './backup-keys.ts';

export type BackupSummary = {
  readonly header: BackupHeader;
  readonly bytes: number;
  /** SHA-256 of the whole file, as printed by sha256sum. */
  readonly sha256: string;
};

/** The destination of a backup's bytes. */
export interface BackupSink {
  write(chunk: Uint8Array): Promise<void>;
}

const READ_BYTES = 256 * 1024;

/**
 * Copies a backup to a sink while verifying it. Rejects with data-damaged when it is incomplete.
 */
export async function passBackup(
  chunks: AsyncIterable<Uint8Array>,
  sink: BackupSink,
  name: string,
): Promise<BackupSummary> {
  const reader = new BackupReader(name);
  const hash = createHash('sha256');
  let bytes = 0;
  for await (const chunk of chunks) {
    reader.add(chunk);
    hash.update(chunk);
    bytes += chunk.length;
    await sink.write(chunk);
  }
  return { header: reader.finish(), bytes, sha256: hash.digest('hex') };
}

/**
 * Writes a backup to `path`, readable by its owner only. The file appears only when it is complete
 * and durable: a failed backup leaves nothing. Rejects with config-invalid when the file
 * exists.
 */
export async function writeBackupFile(
  chunks: AsyncIterable<Uint8Array>,
  path: string,
): Promise<BackupSummary> {
  await refuseExisting(path);
  const temporary = `${path}.${randomBytes(4).toString('hex')}.partial`;
  const file = await open(temporary, 'wx', 0o600);
  try {
    const summary = await passBackup(chunks, sinkOf(file), 'the backup');
    await file.sync();
    await file.close();
    await rename(temporary, path);
    await syncDirectory(dirname(resolve(path)));
    return summary;
  } catch (error) {
    await file.close().catch(() => {});
    await rm(temporary, { force: true });
    throw error;
  }
}

/** Rejects with config-invalid when `path` exists. */
export async function refuseExisting(path: string): Promise<void> {
  if (await exists(path)) {
    throw new SkeinError('config-invalid', `${path} exists already; choose another name`);
  }
}

export type OpenBackup = {
  readonly header: BackupHeader;
  /** The encrypted keys, if the backup contains them. */
  readonly keys: Buffer | undefined;
  /** The store's snapshot stream. It ends without an error only if the whole file is intact. */
  readonly data: AsyncGenerator<Buffer>;
};

/**
 * Opens a backup file and reads its header. Rejects with data-damaged when it is not the beginning
 * of an intact backup.
 */
export function openBackup(path: string): Promise<OpenBackup> {
  return readBackup(createReadStream(path, { highWaterMark: READ_BYTES }), path);
}

/** As `openBackup`, for the bytes of a file. `name` is for messages. */
export async function readBackup(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
): Promise<OpenBackup> {
  const reader = new BackupReader(name);
  const frames = framesOf(chunks, reader);
  await frames.next();
  // Without a header the file is truncated.
  const header = reader.header ?? reader.finish();
  const second = header.keys ? await frames.next() : undefined;
  const keys = second?.done === false ? second.value.payload : undefined;
  async function* data(): AsyncGenerator<Buffer> {
    for await (const { kind, payload } of frames) if (kind === 'data') yield payload;
  }
  return { header, keys, data: data() };
}

async function* framesOf(chunks: AsyncIterable<Uint8Array>, reader: BackupReader) {
  for await (const chunk of chunks) yield* reader.add(chunk);
  reader.finish();
}

export type BackupReport = BackupSummary & { readonly content: SnapshotSurvey };

/**
 * Verifies a whole backup file, its content included. Rejects with data-damaged when it is corrupt.
 */
export async function verifyBackup(path: string): Promise<BackupReport> {
  const summary = await passBackup(
    createReadStream(path, { highWaterMark: READ_BYTES }),
    { write: async () => {} },
    path,
  );
  const { header, data } = await openBackup(path);
  const content = await surveySnapshot(data);
  if (content.objects === header.objects && content.revision === header.revision) {
    return { ...summary, content };
  }
  throw new SkeinError(
    'data-damaged',
    `${path} is no intact backup: it says ${header.objects} objects at revision ${header.revision} and holds ${content.objects} at ${content.revision}`,
  );
}

/** Rejects with config-invalid unless one of `passphrases` opens the keys in a backup file. */
export async function verifyPassphrase(
  path: string,
  ...passphrases: readonly string[]
): Promise<void> {
  const content = createReadStream(path);
  const { keys } = await readBackup(content, path).finally(() => content.destroy());
  await decryptKeys(keys ?? Buffer.alloc(0), ...passphrases);
}

const sinkOf = (file: FileHandle): BackupSink => ({
  write: async (chunk) => {
    for (let done = 0; done < chunk.length; ) {
      const { bytesWritten } = await file.write(chunk, done, chunk.length - done);
      done += bytesWritten;
    }
  },
});
