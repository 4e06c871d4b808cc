/** The sequence of a seed: one object is created, written in many ways, and deleted. */

import { type Random, seededRandom } from '../../../../src/lib/random.ts';
import { changed, type Definitions, type Schema, schemaOf } from '../changes.ts';
import type { Sample } from '../exchange.ts';
import { NAMESPACE } from '../play.ts';
import type { Scenario, Step } from '../scenarios.ts';
import { states } from '../tables.ts';
import { jsonText, yamlText } from './body-text.ts';
import { type Edit, type Editor, editAt } from './edits.ts';
import { LEFT_ALONE } from './known.ts';
import { jsonPatch, mergePatch, strategicPatch } from './patches.ts';
import { spellingOf } from './spellings.ts';
import type { Form, Subject, Subresource } from './subjects.ts';

type Json = Readonly<Record<string, unknown>>;

/** A path, an object that it takes, and the top-level field that edits start from, if any. */
type Target = {
  readonly path: string;
  readonly object: Json;
  readonly schema: Schema;
  readonly part?: string;
};

const DRY_CREATES = 5;
const WRITES = 14;
/** Kinds that controllers inside kube-apiserver write to. They are only created in dry runs. */
const ATTENDED = ['APIService', 'CustomResourceDefinition', 'FlowSchema'];
const STATES = states();
const APPROVED = { conditions: [{ type: 'Approved', status: 'True' }] };
const DEBUGGER = { ephemeralContainers: [{ name: 'debug', image: 'busybox' }] };
/** The bodies of the subresources that take a POST. */
const POSTED: Readonly<Record<string, Json>> = {
  binding: { target: { kind: 'Node', name: 'a' } },
  eviction: { deleteOptions: { dryRun: ['All'] } },
  token: { spec: { audiences: ['a'] } },
};

export function sequenceOf(
  seed: number,
  subjects: readonly Subject[],
  definitions: Definitions,
): Scenario {
  const subject = subjects[seed % subjects.length];
  if (subject === undefined) throw new Error(`no subject for the seed ${seed}`);
  const editor = { random: seededRandom(seed), definitions, leftAlone: LEFT_ALONE };
  const steps = new Sequence(editor, subject, seed).steps();
  return { name: `seed ${seed} (${subject.sample.metadata.name})`, steps, isExact: true };
}

class Sequence {
  readonly #editor: Editor;
  readonly #random: Random;
  readonly #subject: Subject;
  readonly #object: Sample;
  readonly #steps: Step[] = [];

  constructor(editor: Editor, subject: Subject, seed: number) {
    this.#editor = editor;
    this.#random = editor.random;
    this.#subject = subject;
    const { sample } = subject;
    // Without its controller a namespace never goes, so its name is used once.
    const name = sample.kind === 'Namespace' ? `seed-${seed}` : sample.metadata.name;
    const named = { ...sample, metadata: { ...sample.metadata, name } };
    // An Event of the core group must be in the namespace of its object.
    const namespace = { pointer: '/involvedObject/namespace', value: NAMESPACE };
    this.#object = 'involvedObject' in sample ? changed(named, namespace) : named;
  }

  steps(): readonly Step[] {
    const { form, forms } = this.#subject;
    const random = this.#random;
    const object = this.#object;
    const created = { path: form.collection, object, schema: form.schema };
    const isAttended = ATTENDED.includes(object.kind);
    for (let count = 0; count < DRY_CREATES + (isAttended ? WRITES : 0); count++) {
      this.#send('POST', created.path, this.#edited(created), ['dryRun=All']);
    }
    if (isAttended) return this.#steps;
    if (random.chance(0.5)) this.#push('POST', form.collection, JSON.stringify(object));
    else this.#push('apply', `${this.#pathIn(form)}?fieldManager=one`, JSON.stringify(object));
    for (let count = 0; count < WRITES; count++) {
      const version = random.chance(0.7) ? form : random.pick(forms);
      const { subresources } = version;
      if (subresources.length > 0 && random.chance(0.45)) {
        this.#writeSubresource(version, random.pick(subresources));
      } else {
        this.#write(this.#targetIn(version));
      }
    }
    for (const version of forms) this.#push('GET', this.#pathIn(version));
    this.#delete(random.pick(forms));
    return this.#steps;
  }

  #pathIn({ collection }: Form): string {
    return `${collection}/${this.#object.metadata.name}`;
  }

  /** The object's fields are known only in the sample's version. */
  #targetIn(form: Form): Target {
    const { apiVersion, schema } = form;
    const { kind, metadata, spec } = this.#object;
    const other = { apiVersion, kind, metadata, ...(spec === undefined ? {} : { spec: {} }) };
    const object = form === this.#subject.form ? this.#object : other;
    return { path: this.#pathIn(form), object, schema };
  }

  #writeSubresource(form: Form, { name, apiVersion, kind }: Subresource): void {
    const whole = this.#targetIn(form);
    const path = `${whole.path}/${name}`;
    const { object } = whole;
    const own = { apiVersion, kind, metadata: { name: this.#object.metadata.name } };
    const schema = schemaOf(this.#editor.definitions, own) ?? whole.schema;
    if (name in POSTED) {
      const body = { ...own, ...POSTED[name] };
      this.#send('POST', path, this.#edited({ path, object: body, schema }), []);
    } else if (name === 'scale') {
      this.#write({ path, object: { ...own, spec: { replicas: 1 } }, schema, part: 'spec' });
    } else if (name === 'status' || name === 'approval') {
      const known = form === this.#subject.form ? STATES[this.#object.metadata.name] : undefined;
      const status = name === 'approval' ? APPROVED : this.#random.pick(known ?? [{}]);
      this.#write({ path, object: { ...object, status }, schema, part: 'status' });
    } else {
      const spec = { ...(object['spec'] as Json), ...(name === 'ephemeralcontainers' && DEBUGGER) };
      this.#write({ path, object: { ...object, spec }, schema, part: 'spec' }, name === 'finalize');
    }
  }

  #write(target: Target, isPutOnly = false): void {
    const random = this.#random;
    const { path, object } = target;
    const query = random.chance(0.3) ? ['dryRun=All'] : [];
    const method = isPutOnly ? 'PUT' : random.pick(['PUT', 'apply', 'json', 'merge', 'strategic']);
    if (method === 'PUT') {
      this.#push('GET', path.replace(/\/finalize$/, ''));
      const value = `{${this.#steps.length}.metadata.resourceVersion}`;
      const version = { pointer: '/metadata/resourceVersion', value };
      this.#send(
        method,
        path,
        this.#edited({ ...target, object: changed(object, version) }),
        query,
      );
    } else if (method === 'apply') {
      const manager = `fieldManager=${random.pick(['one', 'two'])}&force=true`;
      this.#send(method, path, this.#edited(target), [...query, manager]);
    } else {
      const edit = this.#edit(target);
      const patch =
        method === 'json'
          ? jsonPatch(random, object, edit)
          : method === 'merge'
            ? mergePatch(object, edit)
            : strategicPatch(random, object, edit);
      this.#send(method, path, patch, query);
    }
  }

  #delete(form: Form): void {
    const random = this.#random;
    const options = {
      gracePeriodSeconds: random.chance(0.5) ? spellingOf(random, 'int32') : undefined,
      propagationPolicy: random.pick([null, 'Orphan', 'Background', 'Foreground']),
      dryRun: random.pick([null, [], ['All']]),
    };
    this.#push('DELETE', this.#pathIn(form), jsonText(random, options));
    this.#push('GET', this.#pathIn(form));
  }

  #edit({ object, schema, part }: Target): Edit {
    const field = schema.properties?.[part ?? ''];
    return part === undefined || field === undefined || this.#random.chance(0.15)
      ? editAt(this.#editor, { schema, value: object, pointer: '' })
      : editAt(this.#editor, { schema: field, value: object[part], pointer: `/${part}` });
  }

  #edited(target: Target): Json {
    const object = changed(target.object, this.#edit(target));
    return this.#random.chance(0.3) ? changed(object, this.#edit({ ...target, object })) : object;
  }

  #send(method: string, path: string, body: unknown, query: readonly string[]): void {
    const random = this.#random;
    const validation = random.chance(0.2) ? [random.pick(['Strict', 'Ignore'])] : [];
    const all = [...query, ...validation.map((level) => `fieldValidation=${level}`)];
    const whole = all.length === 0 ? path : `${path}?${all.join('&')}`;
    const isYaml = ['POST', 'PUT', 'apply'].includes(method) && random.chance(0.35);
    if (!isYaml) this.#push(method, whole, jsonText(random, body));
    else {
      const headers = method === 'apply' ? {} : { 'content-type': 'application/yaml' };
      this.#steps.push({ method, path: whole, headers, body: yamlText(random, body as Json) });
    }
  }

  #push(method: string, path: string, body?: string): void {
    this.#steps.push({ method, path, headers: {}, ...(body === undefined ? {} : { body }) });
  }
}
