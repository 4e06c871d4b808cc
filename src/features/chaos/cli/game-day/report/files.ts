/** The three files of a report. */

import { access, constants, mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { toJson } from '../../../../../cli/output.ts';
import { messageOf, SkeinError } from '../../../../../lib/errors.ts';
import { toHtml } from './html.ts';
import { toJunit } from './junit.ts';
import type { Report } from './report.ts';
import { quotesOf } from './words.ts';

const FORMATS: Readonly<Record<string, (report: Report) => string>> = {
  json: (report) => `${toJson(report)}\n`,
  xml: toJunit,
  html: toHtml,
};

/**
 * Checks before the first fault that the directory is writable. Also removes the files of an
 * earlier run, which CI would mistake for this run's. Rejects with config-invalid.
 */
export async function prepareReport(directory: string, name: string): Promise<void> {
  await inDirectory(directory, async () => {
    await mkdir(directory, { recursive: true });
    await access(directory, constants.W_OK);
    for (const extension of Object.keys(FORMATS)) {
      await rm(join(directory, `${name}.${extension}`), { force: true });
    }
  });
}

/**
 * Writes the files, and returns their paths. A file that quotes logs is readable only by its owner.
 * The JUnit file, which CI publishes, never quotes logs. Rejects with config-invalid.
 */
export function writeReport(directory: string, report: Report): Promise<string[]> {
  const write = async ([extension, format]: [string, (report: Report) => string]) => {
    const path = join(directory, `${report.name}.${extension}`);
    const text = format(report);
    const isPrivate = format !== toJunit && quotesOf(report).quotes.length > 0;
    await inDirectory(directory, async () => {
      // `mode` applies only to a new file, so remove any file that another run has written
      // meanwhile.
      await rm(path, { force: true });
      await writeFile(path, text, { mode: isPrivate ? 0o600 : 0o666 });
    });
    return path;
  };
  return Promise.all(Object.entries(FORMATS).map(write));
}

async function inDirectory(directory: string, work: () => Promise<void>): Promise<void> {
  await work().catch((cause: unknown) => {
    const problem = `--report-dir: cannot write to ${directory} (${messageOf(cause)})`;
    throw new SkeinError('config-invalid', `${problem}; choose another directory`, { cause });
  });
}
