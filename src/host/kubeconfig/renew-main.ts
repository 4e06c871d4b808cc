/**
 * The process that a node starts to renew the contexts that Skein has written. Its arguments are
 * the data directory and the CA's cross-signed certificates. It reads a fresh kubeconfig from
 * standard input, and prints a line for each failure.
 */

import { text } from 'node:stream/consumers';
import { renewWrittenContexts } from './user-kubeconfig.ts';

const [dataDir = '', ...links] = process.argv.slice(2);
const failures = await renewWrittenContexts(dataDir, { text: await text(process.stdin), links });
process.stdout.write(failures.join('\n'));
