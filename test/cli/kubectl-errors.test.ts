/** The remedies for kubectl's errors, with a script in place of kubectl. */

import { chmodSync } from 'node:fs';
import t from 'tap';
import { askKubectl } from '../../src/cli/api/kubectl.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { testdir } from '../support/testdir.ts';

const folder = testdir(t, { kubectl: '#!/bin/sh\necho "$1" >&2\nexit 1\n' });
chmodSync(`${folder}/kubectl`, 0o755);
const { PATH } = process.env;
process.env['PATH'] = folder;
t.teardown(() => {
  process.env['PATH'] = PATH;
});

const errorFor = (output: string): Promise<string> => askKubectl({}, output).catch(messageOf);
const UNABLE = 'Unable to connect to the server:';

t.test('kubectl: a server that does not answer gets the advice to ask another node', async (t) => {
  for (const output of [
    `${UNABLE} dial tcp 192.0.2.1:6443: connect: no route to host`,
    `${UNABLE} dial tcp 192.0.2.1:6443: i/o timeout`,
    `${UNABLE} net/http: TLS handshake timeout`,
    'The connection to the server 192.0.2.1:6443 was refused - did you specify the right host or port?',
  ]) {
    t.match(await errorFor(output), /another node .*--context.*address/, output);
  }
});

t.test('kubectl: other failures to connect do not get it', async (t) => {
  for (const output of [
    `${UNABLE} tls: failed to verify certificate: x509: certificate signed by unknown authority`,
    `${UNABLE} getting credentials: exec: executable login not found`,
    'The connection to the server localhost:8080 was refused - did you specify the right host or port?',
  ]) {
    t.notMatch(await errorFor(output), /another node/, output);
  }
});
