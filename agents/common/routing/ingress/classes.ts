/** The IngressClasses of this controller, and the ConfigMaps that hold their parameters. */

import { keyOf } from '../../../../src/client/keys.ts';
import { didYouMean } from '../../../../src/lib/near-miss.ts';
import {
  labelKeyProblems,
  labelValueProblems,
} from '../../../../src/resources/common/names-validation.ts';
import {
  BOOLEAN,
  CIDRS,
  REFERENCE,
  type ValueType,
} from '../../../../src/resources/networking/ingress-annotation-values.ts';
import {
  readSettings,
  type Settings,
} from '../../../../src/resources/networking/ingress-annotations.ts';
import {
  classNameOf,
  DEFAULT_CLASS_ANNOTATION,
} from '../../../../src/resources/networking/ingress-class.ts';
import type { ConfigMap, Ingress, IngressClass } from '../../kinds.ts';
import { INGRESS_CONTROLLER, SHARED_INGRESS_SERVICE } from '../ingress-services.ts';
import type { Certificate } from '../model.ts';
import { createdAt, oldestFirst } from '../precedence.ts';
import type { IngressService, RoutingView } from '../translation.ts';
import type { Warnings } from '../warnings.ts';
import { findCertificate } from './secrets.ts';

export type OwnClass = {
  /** Settings for the class's Ingresses that do not have the annotation themselves. */
  readonly defaults: Settings;
  /**
   * Set if the class's parameters cannot be read. They might restrict access, so the class's
   * Ingresses answer 503.
   */
  readonly whyClosed?: string;
};

export type Classes = {
  readonly ingressService: IngressService;
  readonly defaultCertificate: Certificate | undefined;
  /** Undefined for an Ingress of another controller, or of none. */
  classOf(ingress: Ingress): OwnClass | undefined;
};

type Shared = {
  -readonly [Key in keyof typeof SHARED]?: NonNullable<ReturnType<(typeof SHARED)[Key]['parse']>>;
};

const PAIRS_CHARACTERS_MAX = 8192;

/**
 * The parameters of the ingress Service, which all classes share. All other keys are default
 * annotations.
 */
const SHARED = {
  'default-certificate': REFERENCE,
  'node-selector': pairs(/[,\n]/, 'labels such as edge=true,zone=a', labelValueProblems),
  'service-annotations': pairs(/\n/, 'lines of the form key=value', () => []),
  'proxy-protocol-from': CIDRS,
  'forwarded-headers-from': CIDRS,
  'enable-underscores-in-headers': BOOLEAN,
} as const;

/** Reads the classes. Where two set a parameter of the ingress Service, the older one wins. */
export function readClasses(view: RoutingView, warnings: Warnings): Classes {
  const all = [...view.list('IngressClass')].sort(oldestFirst);
  const own = new Map<string, OwnClass>();
  const shared: Shared = {};
  let defaultCertificate: Certificate | undefined;
  for (const one of all.filter(({ spec }) => spec.controller === INGRESS_CONTROLLER)) {
    const warn = (message: string) => warnings.add(one, 'InvalidParameters', message);
    const parameters = findParameters(view, one);
    if (typeof parameters === 'string') {
      warn(parameters);
      own.set(one.metadata.name, { defaults: {}, whyClosed: parameters });
      continue;
    }
    const hadCertificate = shared['default-certificate'] !== undefined;
    own.set(
      one.metadata.name,
      parameters ? readParameters(parameters, shared, warn) : { defaults: {} },
    );
    const reference = shared['default-certificate'];
    if (hadCertificate || reference === undefined) continue;
    const found = findCertificate(view, {
      namespace: parameters?.metadata.namespace,
      ...reference,
    });
    if ('problem' in found) warn(`default-certificate: ${found.problem}`);
    else defaultCertificate = found;
  }
  const defaultName = newestDefault(all)?.metadata.name ?? '';
  return {
    ingressService: ingressServiceOf(shared),
    defaultCertificate,
    classOf: (ingress) => own.get(classNameOf(ingress) ?? defaultName),
  };
}

/**
 * Chooses the default class as admission does: the newest, and among those created in the same
 * second, the first by name.
 */
function newestDefault(byAge: readonly IngressClass[]): IngressClass | undefined {
  const marked = byAge.filter(
    (one) => one.metadata.annotations?.[DEFAULT_CLASS_ANNOTATION] === 'true',
  );
  const last = marked.at(-1);
  return last && marked.find((one) => createdAt(one) === createdAt(last));
}

/** The ConfigMap if the class names one, or why it cannot be read. */
function findParameters(view: RoutingView, { spec }: IngressClass): ConfigMap | string | undefined {
  if (spec.parameters === undefined) return undefined;
  const { apiGroup = '', kind, namespace, name } = spec.parameters;
  if (apiGroup !== '' || kind !== 'ConfigMap' || namespace === undefined)
    return 'spec.parameters must have the kind ConfigMap, the scope Namespace and a namespace';
  const missing = `spec.parameters: ConfigMap ${namespace}/${name} does not exist`;
  return view.get('ConfigMap', { namespace, name }) ?? missing;
}

/** Adds the parameters of the ingress Service to `shared`, and returns the others. */
function readParameters(map: ConfigMap, shared: Shared, warn: (text: string) => void): OwnClass {
  const at = `ConfigMap ${keyOf(map)}`;
  const entries = Object.entries(map.data ?? {});
  for (const [name, text] of entries) {
    if (!Object.hasOwn(SHARED, name) || text.trim() === '') continue;
    const key = name as keyof Shared;
    const value = SHARED[key].parse(text.trim());
    if (value === undefined) warn(`${at}: ${key}: must be ${SHARED[key].expected}; it is ignored`);
    else if (shared[key] === undefined) Object.assign(shared, { [key]: value });
    else if (JSON.stringify(shared[key]) !== JSON.stringify(value))
      warn(`${at}: ${key}: an older class has set it for all classes; it is ignored`);
  }
  const { settings, findings } = readSettings(
    entries.filter(([key]) => !Object.hasOwn(SHARED, key)),
  );
  for (const { key, message } of findings) {
    warn(`${at}: ${message}${didYouMean(key, Object.keys(SHARED))}`);
  }
  const closing = findings.find(({ closes }) => closes !== undefined);
  return { defaults: settings, ...(closing && { whyClosed: `${at}: ${closing.message}` }) };
}

function ingressServiceOf(shared: Shared): IngressService {
  const {
    'node-selector': nodeSelector,
    'service-annotations': annotations,
    'proxy-protocol-from': proxyProtocolFrom,
    'forwarded-headers-from': forwardedHeadersFrom,
    'enable-underscores-in-headers': keepsUnderscores,
  } = shared;
  return {
    ...SHARED_INGRESS_SERVICE,
    ...(nodeSelector && { nodeSelector }),
    ...(annotations && { annotations }),
    ...(proxyProtocolFrom && { proxyProtocolFrom }),
    ...(forwardedHeadersFrom && { forwardedHeadersFrom }),
    ...(keepsUnderscores && { keepsUnderscores }),
  };
}

function pairs(
  separator: RegExp,
  expected: string,
  valueProblems: (value: string) => readonly string[],
): ValueType<Readonly<Record<string, string>>> {
  const parse = (text: string) => {
    if (text.length > PAIRS_CHARACTERS_MAX) return undefined;
    const found: [string, string][] = [];
    for (const pair of text.split(separator).filter((one) => one.trim() !== '')) {
      const at = pair.indexOf('=');
      const [key, value] = [pair.slice(0, at).trim(), pair.slice(at + 1).trim()];
      if (at < 0 || labelKeyProblems(key).length + valueProblems(value).length > 0)
        return undefined;
      found.push([key, value]);
    }
    return Object.fromEntries(found);
  };
  return { expected, parse };
}
