/** Our context in the text of a user's kubeconfig. */

import t from 'tap';
import { parse } from 'yaml';
import { kubeconfigText } from '../../../src/api/auth/kubeconfig.ts';
import { addContext, removeContext } from '../../../src/host/kubeconfig/contexts.ts';

const ours = (authorityPem: string, token = 't') =>
  kubeconfigText({ server: 'https://a', authorityPem, credentials: { token } });

const THEIRS = `# at work
apiVersion: v1
kind: Config
current-context: work
clusters:
- name: work
  cluster:
    server: https://work # by VPN
contexts:
- name: work
  context:
    cluster: work
    user: me
users:
- name: me
  user:
    token: "0123"
`;

t.test('contexts: adding and removing ours restores the text', async (t) => {
  const json = `${JSON.stringify(parse(THEIRS), null, 2)}\n`;
  for (const text of [THEIRS, THEIRS.replaceAll('\n', '\r\n'), json, '']) {
    const added = addContext(text, ours('ca'), false);
    t.equal(parse(added.text)['current-context'], text === '' ? 'skein' : 'work');
    t.equal(parse(added.text).contexts.at(-1).name, 'skein');
    t.equal(removeContext(added.text, added), text);
  }
});

t.test('contexts: names of others are never taken over', async (t) => {
  const first = addContext('clusters: null\nusers: []', ours('first'), false);
  const second = addContext(first.text, ours('second'), false);
  t.has(second, { name: 'skein-2', isCurrent: false });
  t.equal(removeContext(second.text, second), first.text);
  t.equal(removeContext(first.text, { ...second, name: 'skein' }), first.text);
  t.equal(addContext(removeContext(second.text, first), ours('second'), false).name, 'skein-2');
  for (const text of [
    THEIRS.replaceAll(': me', ': skein-admin'),
    first.text.replace('user: skein-admin', 'user: alice'),
  ]) {
    t.equal(addContext(text, ours('first'), false).name, 'skein-2');
  }
});

t.test('contexts: a renewal keeps the namespace, and values that alias ours', async (t) => {
  const edited = addContext('', ours('ca'), false)
    .text.replace('    user: skein-admin', '$&\n    namespace: shop')
    .replace('token: t', 'token: &t t\n- {name: copy, user: {token: *t}}');
  t.has(parse(addContext(edited, ours('ca', 'new'), false).text), {
    contexts: [{ context: { namespace: 'shop' } }],
    users: [{ user: { token: 'new' } }, { user: { token: 't' } }],
  });
});

t.test('contexts: other texts are refused, without being quoted', async (t) => {
  for (const text of ['kind: Pod', '- a', 'users: {}', 'a: "secret', `${THEIRS}---\n${THEIRS}`]) {
    t.throws(() => addContext(text, ours('ca'), false), /^(?!.*secret)/s);
  }
});
