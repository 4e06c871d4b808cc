import t from 'tap';
import { type Claimant, Claims } from '../../../../agents/node/proxy/claims.ts';

const KEY = 'tcp . 30080';
const at = (second: number) => `2026-01-01T00:00:0${second}Z`;

const claimant = (kind: Claimant['kind'], namespace: string, since?: number): Claimant => ({
  id: `${kind} of ${namespace}`,
  kind,
  namespace,
  since: since === undefined ? undefined : at(since),
});

t.test('claims: the older object has the port, in whatever order they are heard of', async (t) => {
  const service = claimant('Service', 'a', 2);
  const pod = claimant('Pod', 'b', 1);
  const unknown = claimant('Pod', 'c');
  for (const order of [
    [service, pod, unknown],
    [unknown, pod, service],
    [pod, service, unknown],
  ]) {
    const claims = new Claims();
    for (const one of order) claims.set(one, new Set([KEY]));
    t.equal(claims.holder(pod.id, KEY), undefined);
    t.equal(claims.holder(service.id, KEY)?.id, pod.id);
    // The Service has lost already: it is in nobody's way.
    t.equal(claims.holder(unknown.id, KEY), undefined, 'pods are kept apart by the scheduler');
  }
});

t.test('claims: of one age, the Service has it; within a namespace nobody loses', async (t) => {
  const claims = new Claims();
  const service = claimant('Service', 'a', 1);
  const [own, other] = [claimant('Pod', 'a', 1), claimant('Pod', 'b', 1)];
  for (const one of [own, other, service]) claims.set(one, new Set([KEY]));
  t.equal(claims.holder(service.id, KEY), undefined);
  t.equal(claims.holder(own.id, KEY), undefined);
  t.equal(claims.holder(other.id, KEY)?.id, service.id);
  t.equal(claims.holder(other.id, 'tcp . 1'), undefined, 'a key that nobody wants');
});

t.test('claims: whoever may win or lose by a change is named', async (t) => {
  const claims = new Claims();
  const [first, second] = [claimant('Service', 'a', 1), claimant('Service', 'b', 2)];
  t.strictSame(claims.set(first, new Set([KEY])), []);
  t.strictSame(claims.set(second, new Set([KEY, 'udp . 5'])), [first]);
  t.strictSame(claims.set(second, new Set(['udp . 5', KEY])), [], 'nothing changed');
  t.strictSame(claims.set(first, new Set()), [second]);
  t.equal(claims.holder(second.id, KEY), undefined);
  t.strictSame(claims.set(first, new Set()), []);
});
