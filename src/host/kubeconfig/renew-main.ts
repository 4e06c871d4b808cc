/**
 * The process that renews the written contexts for a node. Its argument is the data directory, its
 * input a fresh kubeconfig; it prints a line for each failure.
 */

import { text } from 'node:stream/consumers';
import { renewWrittenContexts } from './user-kubeconfig.ts';

const failures = await renewWrittenContexts(process.argv[2] ?? '', await text(process.stdin));
process.stdout.write(failures.join('\n'));
