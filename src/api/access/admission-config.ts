/** AdmissionConfiguration: the file of --admission-control-config-file, as options of the verbs. */

import { dirname, resolve } from 'node:path';
import * as v from 'valibot';
import { readTextFile } from '../../lib/decode-text.ts';
import { messageOf } from '../../lib/errors.ts';
import { nearMiss } from '../../lib/near-miss.ts';
import { readYaml } from '../../lib/read-yaml.ts';
import { dnsLabelProblems, dnsSubdomainProblems } from '../../resources/common/names-validation.ts';
import { ADMISSION_PLUGINS } from '../admission/plugin-names.ts';
import { labelsOfSelector } from '../admission/pod-options.ts';
import { LEVELS, type Mode, type Standard, versionOf } from '../admission/pod-security/policy.ts';
import type { VerbsOptions } from '../objects/context.ts';
import {
  checked,
  choice,
  fields,
  header,
  itemsOf,
  optionalText,
  refuseField,
  refuseRepeated,
  requiredText,
} from './files/config-file.ts';

export type AdmissionOptions = Pick<
  VerbsOptions,
  'podSecurityDefaults' | 'podSecurityExemptions' | 'podNodeSelectors'
>;

type Reader = (configuration: unknown, field: string) => AdmissionOptions;

const FILE = fields({
  apiVersion: choice('apiserver.config.k8s.io/v1', 'apiserver.k8s.io/v1alpha1'),
  kind: choice('AdmissionConfiguration'),
  plugins: itemsOf(
    fields({ name: requiredText, path: optionalText, configuration: v.optional(v.unknown()) }),
  ),
});

const level = v.pipe(
  optionalText,
  v.transform((text) => text || 'privileged'),
  choice(...LEVELS),
);
const version = v.pipe(
  optionalText,
  v.transform((text) => versionOf(text || 'latest')),
  v.union([v.number(), v.literal('latest')], 'must be latest, or a version like v1.34'),
);
const namesBy = (problemsOf: (name: string) => readonly string[], what: string) =>
  itemsOf(
    v.pipe(
      requiredText,
      v.check((name) => problemsOf(name).length === 0, `must be ${what}`),
    ),
  );
const POD_SECURITY = fields({
  ...header('pod-security.admission.config.k8s.io', 'PodSecurityConfiguration'),
  defaults: v.optional(
    fields({
      enforce: level,
      audit: level,
      warn: level,
      'enforce-version': version,
      'audit-version': version,
      'warn-version': version,
    }),
    {},
  ),
  exemptions: v.optional(
    fields({
      usernames: itemsOf(requiredText),
      runtimeClasses: namesBy(dnsSubdomainProblems, 'the name of a RuntimeClass'),
      namespaces: namesBy(dnsLabelProblems, 'the name of a namespace, without wildcards'),
    }),
    {},
  ),
});
const NODE_SELECTORS = fields({
  podNodeSelectorPluginConfig: v.record(v.string(), optionalText, 'must map names to selectors'),
});

const READERS: ReadonlyMap<string, Reader> = new Map([
  ['PodSecurity', readPodSecurity],
  ['PodNodeSelector', readNodeSelectors],
]);

/** Reads the file, and those that it names. Rejects with an Error that begins with the field. */
export async function readAdmissionConfig(
  path: string,
  isEnabled: (plugin: string) => boolean,
): Promise<AdmissionOptions> {
  const { plugins } = checked(FILE, readYaml(await readTextFile(path)));
  const names = plugins.map(({ name }) => name);
  refuseRepeated(names, (at) => `plugins[${at}].name`);
  const options: AdmissionOptions = {};
  for (const [at, { name, path: file, configuration }] of plugins.entries()) {
    const field = `plugins[${at}]`;
    const read = READERS.get(name);
    if (read === undefined) refuseField(`${field}.name`, whyNoReader(name));
    if (!isEnabled(name)) {
      refuseField(`${field}.name`, `the plugin ${name} is off; enable it, or remove the entry`);
    }
    if ((file === '') === (configuration === undefined)) {
      refuseField(field, 'needs either path or configuration');
    }
    const found = file
      ? await readFrom(resolve(dirname(path), file), read, `${field}.path`)
      : read(configuration, `${field}.configuration`);
    Object.assign(options, found);
  }
  return options;
}

function whyNoReader(name: string): string {
  const names = [...READERS.keys()];
  const meant = nearMiss(name, names);
  if (meant !== undefined) return `there is no plugin ${name}; did you mean ${meant}?`;
  const what = ADMISSION_PLUGINS.includes(name) ? 'takes no configuration' : 'does not exist';
  const remedy = `remove the entry: only ${names.join(' and ')} can be configured`;
  return `the plugin ${name} ${what} in Skein; ${remedy}`;
}

async function readFrom(path: string, read: Reader, field: string): Promise<AdmissionOptions> {
  try {
    return read(readYaml(await readTextFile(path)), '');
  } catch (error) {
    refuseField(field, `${path}: ${messageOf(error)}`, error);
  }
}

function readPodSecurity(configuration: unknown, field: string): AdmissionOptions {
  const { defaults, exemptions } = checked(POD_SECURITY, configuration, field);
  for (const [list, names] of Object.entries(exemptions)) {
    refuseRepeated(names, (at) => `${field && `${field}.`}exemptions.${list}[${at}]`);
  }
  const of = (mode: Mode): Standard => ({
    level: defaults[mode],
    version: defaults[`${mode}-version`],
  });
  return {
    podSecurityDefaults: { enforce: of('enforce'), audit: of('audit'), warn: of('warn') },
    podSecurityExemptions: exemptions,
  };
}

function readNodeSelectors(configuration: unknown, field: string): AdmissionOptions {
  const { podNodeSelectorPluginConfig: selectors } = checked(NODE_SELECTORS, configuration, field);
  for (const [name, text] of Object.entries(selectors)) {
    try {
      labelsOfSelector(text);
    } catch {
      const place = `${field && `${field}.`}podNodeSelectorPluginConfig.${name}`;
      refuseField(place, 'must be labels with their values, as in disk=ssd,zone=a');
    }
  }
  return { podNodeSelectors: new Map(Object.entries(selectors)) };
}
