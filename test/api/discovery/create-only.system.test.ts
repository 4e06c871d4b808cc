/** Reviews, Binding, Eviction and TokenRequest in OpenAPI, as kubectl reads them. */

import t from 'tap';
import { startServer } from '../http/harness.ts';

t.test('openapi: describes the kinds that are only sent, and never stored', async (t) => {
  const server = await startServer(t);
  for (const [field, shown, output] of [
    ['tokenreviews.spec', 'audiences', 'plaintext'],
    ['localsubjectaccessreviews.spec', 'resourceAttributes', 'plaintext-openapiv2'],
    ['bindings', 'target', 'plaintext'],
  ] as const) {
    const explained = await server.kubectl(['explain', field, `--output=${output}`]);
    t.match(explained, { code: 0, stdout: shown }, field);
  }
  const { paths, definitions } = (await server.ask('/openapi/v2')).body;
  for (const [path, group, kind] of [
    ['pods/{name}/binding', '', 'Binding'],
    ['pods/{name}/eviction', 'policy', 'Eviction'],
    ['serviceaccounts/{name}/token', 'authentication.k8s.io', 'TokenRequest'],
  ] as const) {
    const { post } = paths[`/api/v1/namespaces/{namespace}/${path}`];
    const body = definitions[post.parameters[0].schema.$ref.split('/').at(-1)];
    t.strictSame(body['x-kubernetes-group-version-kind'], [{ group, version: 'v1', kind }]);
  }
});

t.test('openapi: kubectl sends a review for a user who may not list definitions', async (t) => {
  const server = await startServer(t);
  const stdin = JSON.stringify({
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SelfSubjectAccessReview',
    spec: { resourceAttributes: { verb: 'get', resource: 'pods' } },
  });
  const sent = await server.kubectl(['create', '--as=bob', '-f', '-'], { stdin });
  t.match(sent, { code: 0, stdout: 'created' });
  for (const path of [
    '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews',
    '/api/v1/namespaces/default/bindings',
  ]) {
    t.equal((await server.ask(path, { method: 'PATCH', body: {} })).code, 405, path);
  }
});
