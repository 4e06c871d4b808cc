/**
 * A program that opens watches as an operator without time-outs or keep-alives would. Arguments: a
 * kubeconfig, a URL and the number of watches. It prints `open` for each watch that has begun, and
 * `over` when a watch gets its first event or ends.
 */

import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { parse } from 'yaml';
import { credentialsOf, type Kubeconfig } from './books.ts';

const [file = '', url = '', count] = process.argv.slice(2);
const kubeconfig = parse(readFileSync(file, 'utf8')) as Kubeconfig;
const options = { ...credentialsOf(kubeconfig), agent: false };

for (let opened = 0; opened < Number(count); opened++) {
  const request = get(url, options, (answer) => {
    if (answer.statusCode !== 200) throw new Error(`a watch has the status ${answer.statusCode}`);
    console.log('open');
    answer.once('data', () => request.destroy()).on('error', () => {});
  });
  request.on('error', (error) => console.error(error.message));
  request.once('close', () => console.log('over'));
}
