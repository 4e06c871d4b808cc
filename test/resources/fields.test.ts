/** The table of all fields against what the product does with them. */

import { globSync, readFileSync } from 'node:fs';
import t from 'tap';
import { type FieldRow, readFieldTable } from '../../scripts/resource-generator/field-table.ts';
import { checkStructure } from '../../src/resources/common/decode.ts';
import { INEFFECTIVE_FIELDS } from '../../src/resources/common/ineffective-fields.ts';
import { type FieldSchema, schemaTable, typeSchema } from '../../src/resources/common/schema.ts';
import {
  affinityTo,
  LOCAL_PROVISIONER,
  PROVISIONED_BY,
} from '../../src/resources/core/volumes/storage.ts';
import { allKinds } from '../../src/resources/registry.ts';
import type { KubeObject } from '../../src/resources/types.ts';
import { failing, type Loose, pod, setUp } from '../api/verbs/harness.ts';

const ROWS = readFieldTable(schemaTable());
const NOW = '2020-01-01T00:00:00Z';

const rowsWith = (verdict: string) => ROWS.filter((row) => row.verdict === verdict);
const nameOf = ({ type, field }: FieldRow) => `${type.split('.').at(-1)}.${field}`;

/** A value of the field's type that is not zero, with `path` set inside it. */
function sample(shape: FieldSchema, path: readonly string[]): unknown {
  if (shape.items) return [sample(shape.items, path)];
  if (shape.values) return { a: sample(shape.values, path) };
  if (shape.ref === undefined) {
    const values: Loose = { boolean: true, integer: 1, quantity: '1', time: NOW, any: {} };
    return values[shape.type] ?? 'x';
  }
  const { fields } = typeSchema(shape.ref);
  const [name = Object.keys(fields)[0] ?? '', ...rest] = path;
  return { [name]: sample(fields[name] as FieldSchema, rest) };
}

/** The warnings of the steps of a write, for an object that has only the field. */
function warningsOf({ root, path }: FieldRow): string[] {
  const object = sample({ type: 'object', ref: root }, path) as KubeObject;
  const warnings: string[] = [];
  const context = { nowIso: NOW, warn: (text: string) => void warnings.push(text) };
  checkStructure(object, root, context);
  const kind = allKinds.find(({ schema }) => schema === root);
  if (kind === undefined) return warnings;
  object.metadata = { name: 'a' };
  kind.defaults?.(object);
  if (path[0] === 'status') kind.prepareStatusUpdate?.(object, structuredClone(object), context);
  else kind.prepareCreate?.(object, context);
  return [...warnings, ...(kind.warnings?.(object) ?? [])];
}

t.test('fields: each has a verdict', async (t) => {
  t.ok(ROWS.length > 1500);
  t.same(rowsWith('undecided').map(nameOf), []);
});

t.test('fields: a warning names each one that is warned of', async (t) => {
  const silent = rowsWith('warned').filter((row) => {
    const names = new RegExp(`(^|\\.)${row.field}: `, 'i');
    return !warningsOf(row).some((text) => names.test(text));
  });
  t.same(silent.map(nameOf), []);
  const warned = rowsWith('warned').map(nameOf);
  t.same(
    [...INEFFECTIVE_FIELDS.keys()].filter((name) => !warned.includes(name)),
    [],
  );
});

t.test('fields: the client gets the warning, unless the value is harmless', async (t) => {
  const { verbs, context, target } = await setUp();
  const warningsFor = async (name: string, spec: object) => {
    const request = context({ fieldValidation: 'Strict' });
    await verbs.create(request, target('pods', 'default'), pod(name, { spec }));
    return request.warnings;
  };
  const iscsi = { targetPortal: '192.0.2.1:3260', iqn: 'iqn.2001-04.com.example:a', lun: 0 };
  t.same(await warningsFor('a', { volumes: [{ name: 'data', iscsi }] }), [
    'spec.volumes[0].iscsi: nodes cannot mount this kind of volume; use a CSI driver',
  ]);
  const securityContext = { procMount: 'Default', windowsOptions: {} };
  t.same(await warningsFor('b', { containers: [{ name: 'a', image: 'a', securityContext }] }), []);
});

t.test('fields: a warning names what has no effect beside other fields', async (t) => {
  const { verbs, context, target } = await setUp();
  let made = 0;
  const warned = async (plural: string, { metadata, spec }: Loose) => {
    const request = context();
    const where = target(plural, plural === 'pods' ? 'default' : undefined);
    await verbs.create(request, where, { metadata: { ...metadata, name: `o${made++}` }, spec });
    return request.warnings;
  };
  const ofVolume = (spec: object, metadata = {}) => {
    const rest = {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '1Gi' },
      nodeAffinity: affinityTo('n1'),
    };
    return warned('persistentvolumes', { metadata, spec: { ...rest, ...spec } });
  };
  const local = { path: '/a', fsType: 'xfs' };
  t.match(await ofVolume({ local, mountOptions: ['ro,noatime'] }), [
    /^spec.local.fsType: has no effect/,
    /^spec.mountOptions: nodes cannot apply noatime to/,
  ]);
  t.same(await ofVolume({ local }, { annotations: { [PROVISIONED_BY]: LOCAL_PROVISIONER } }), []);
  const device = { path: '/dev/sdb1', fsType: 'xfs' };
  t.same(await ofVolume({ local: device, mountOptions: ['noatime'] }), []);
  t.same(await ofVolume({ hostPath: { path: '/a' }, mountOptions: ['ro'] }), []);
  t.same(await ofVolume({ nfs: { server: 'a', path: '/a' }, mountOptions: ['noatime'] }), []);
});

t.test('fields: each one that is refused is named in the refusal', async (t) => {
  const { create } = await setUp();
  for (const { type, field } of rowsWith('refused')) {
    if (type.endsWith('.EphemeralContainer')) {
      const given = sample({ type: 'object', ref: type }, [field]) as object;
      const ephemeralContainers = [{ name: 'debug', image: 'a', ...given }];
      const made = create('pods', 'default', pod('a', { spec: { ephemeralContainers } }));
      t.match(await failing(made), { code: 422, message: `[0].${field}: Forbidden` }, field);
      continue;
    }
    t.match(type, /JSONSchemaProps$/, 'another type needs a sample here');
    const schema = sample({ type: 'object', ref: type }, [field]) as object;
    const openAPIV3Schema = { type: 'object', ...schema };
    const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }];
    const spec = {
      group: 'a.test',
      scope: 'Cluster',
      names: { kind: 'B', plural: 'bs' },
      versions,
    };
    const definition = { metadata: { name: 'bs.a.test' }, spec };
    const made = create('apiextensions.k8s.io/customresourcedefinitions', undefined, definition);
    t.match(await failing(made), { code: 422, message: `.${field}: Forbidden` }, field);
  }
});

t.test('fields: the source names each one that is obeyed, outside of validation', async (t) => {
  const root = new URL('../../', import.meta.url);
  const files = globSync('{src,agents}/**/*.ts', { cwd: root }).filter(
    (file) => !/generated|console\/|pointers\.ts|validation|warnings/.test(file),
  );
  const words = new Set(
    files.flatMap((file) => readFileSync(new URL(file, root), 'utf8').match(/x-[\w-]+|\w+/g) ?? []),
  );
  const unnamed = rowsWith('obeyed').filter(({ field }) => !words.has(field));
  t.same(unnamed.map(nameOf), []);
});
