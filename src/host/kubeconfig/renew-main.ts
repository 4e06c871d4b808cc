/**
 * The process that renews the written contexts for a node. Its arguments are the data directory and
 * the CA's cross-signed certificates, its input a fresh kubeconfig; it prints a line for each failure.
 */

import { text } from 'node:stream/consumers';
import { renewWrittenContexts } from './user-kubeconfig.ts';

const [dataDir = '', ...links] = process.argv.slice(2);
const failures = await renewWrittenContexts(dataDir, { text: await text(process.stdin), links });
process.stdout.write(failures.join('\n'));
