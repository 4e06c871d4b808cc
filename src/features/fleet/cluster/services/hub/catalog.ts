/** Keeps the exports of all clusters, and computes each cluster's assignment from them. Pure. */

import { parseKey } from '../../../../../client/keys.ts';
import type { Steps } from '../../../../../lib/event-loop/time-budget.ts';
import { sameJson } from '../../../../../resources/common/equality.ts';
import { bytesOf, type Labels } from '../../../kinds/messages.ts';
import {
  type ExportedService,
  type ExportVerdict,
  IMPORTS_MAX,
  type ImportedService,
  type ServicesAssignment,
  type ServicesReport,
} from '../../../kinds/services.ts';
import { HUB } from '../../common/context.ts';
import { type ClusterExport, conflictOf, type Merged, mergeExports } from './merge-exports.ts';
import { refusalIn, type SharingPolicy, sharingPolicyOf } from './sharing-policy.ts';

export type ClusterState = { readonly labels: Labels; readonly report: ServicesReport };

type Imports = Omit<ServicesAssignment, 'exports'>;

const DEFAULT_POLICY = sharingPolicyOf();
/** The size limit of a cluster's imports. It leaves room in the assignment for export verdicts. */
const IMPORTS_BYTES_MAX = 256 * 1024;

const namespaceOf = (service: string): string => parseKey(service).namespace ?? '';

export class Catalog {
  readonly #clusters = new Map<string, ClusterState>();
  readonly #policies = new Map<string, SharingPolicy>();
  /** All exports by Service and then by cluster, including those that the policy refuses. */
  readonly #exports = new Map<string, Map<string, ClusterExport>>();
  readonly #merged = new Map<string, Merged>();
  /**
   * A cache of import lists, keyed by the namespaces that a cluster may not import from. Most
   * clusters share one list.
   */
  readonly #importLists = new Map<string, Imports>();
  readonly #dirtyServices = new Set<string>();
  readonly #dirtyClusters = new Set<string>();
  #haveImportsChanged = false;

  /** True if `flush` has work. */
  get isDirty(): boolean {
    return this.#haveImportsChanged || this.#dirtyServices.size + this.#dirtyClusters.size > 0;
  }

  /** Replaces what is known of a site or of HUB. A change of readiness alone makes nothing dirty. */
  setCluster(cluster: string, state: ClusterState | undefined): void {
    const before = this.#clusters.get(cluster);
    if (sameJson(before, state)) return;
    if (state) this.#clusters.set(cluster, state);
    else this.#clusters.delete(cluster);
    const [old, next] = [before?.report.exports ?? [], state?.report.exports ?? []];
    for (const { service } of old) {
      this.#exports.get(service)?.delete(cluster);
      if (this.#exports.get(service)?.size === 0) this.#exports.delete(service);
    }
    for (const one of next) {
      const exporters = this.#exports.get(one.service) ?? new Map<string, ClusterExport>();
      this.#exports.set(one.service, exporters.set(cluster, { ...one, cluster }));
    }
    if (before && state && sameJson(withoutReadiness(before), withoutReadiness(state))) return;
    this.#dirtyClusters.add(cluster);
    for (const { service } of [...old, ...next]) this.#dirtyServices.add(service);
  }

  /** Replaces the policy of a namespace; undefined is the default. */
  setPolicy(namespace: string, policy: SharingPolicy | undefined): void {
    if (policy) this.#policies.set(namespace, policy);
    else this.#policies.delete(namespace);
    for (const service of this.#exports.keys()) {
      if (service.startsWith(`${namespace}/`)) this.#dirtyServices.add(service);
    }
    this.#haveImportsChanged = true;
  }

  /** True if the cluster may connect to the Service. */
  mayImport(cluster: string, service: string): boolean {
    return this.#may('mayImport', cluster, namespaceOf(service));
  }

  /** The exports of a Service that the policy allows, the least recently used first. */
  *exportsOf(service: string): Generator<ClusterExport, void> {
    const namespace = namespaceOf(service);
    for (const one of this.#exports.get(service)?.values() ?? []) {
      if (this.#may('mayExport', one.cluster, namespace)) yield one;
    }
  }

  /** Moves a cluster to the end of `exportsOf`. */
  markUsed(service: string, cluster: string): void {
    const exporters = this.#exports.get(service);
    const one = exporters?.get(cluster);
    if (one && exporters?.delete(cluster)) exporters.set(cluster, one);
  }

  /** Calls `assign` for each cluster whose assignment may have changed. Returns their number. */
  *flush(assign: (cluster: string, assignment: ServicesAssignment) => void): Steps<number> {
    const clusters = new Set(take(this.#dirtyClusters));
    let isForAll = this.#haveImportsChanged;
    this.#haveImportsChanged = false;
    for (const service of take(this.#dirtyServices)) {
      const before = this.#merged.get(service);
      const exports = [...this.exportsOf(service)];
      const merged = yield* mergeExports(exports);
      if (merged) this.#merged.set(service, merged);
      else this.#merged.delete(service);
      isForAll ||= !sameJson(before?.imported, merged?.imported);
      for (const one of sameJson(before, merged) ? [] : exports) {
        const [was, is] = [before, merged].map((state) => state && conflictOf(state, one));
        if (!sameJson(was, is)) clusters.add(one.cluster);
        yield;
      }
    }
    if (isForAll) this.#importLists.clear();
    const addressees = [...(isForAll ? this.#clusters : clusters).keys()];
    for (const cluster of addressees) {
      const report = this.#clusters.get(cluster)?.report;
      if (report === undefined) continue;
      assign(cluster, {
        ...(report.noImports === undefined ? this.#importsOf(cluster) : { imports: [] }),
        exports: report.exports.flatMap((one) => this.#verdictOf(cluster, one) ?? []),
      });
      yield;
    }
    return addressees.length;
  }

  #may(right: 'mayExport' | 'mayImport', cluster: string, namespace: string): boolean {
    const labels = this.#clusters.get(cluster)?.labels;
    const policy = this.#policies.get(namespace) ?? DEFAULT_POLICY;
    return cluster === HUB || (labels !== undefined && policy[right](labels));
  }

  #verdictOf(cluster: string, exported: ExportedService): ExportVerdict | undefined {
    const { service } = exported;
    const namespace = namespaceOf(service);
    if (!this.#may('mayExport', cluster, namespace))
      return { service, refusal: refusalIn(namespace) };
    const merged = this.#merged.get(service);
    const conflict = merged && conflictOf(merged, exported);
    return merged && { service, ...(conflict && { conflict }) };
  }

  #importsOf(cluster: string): Imports {
    const closed = [...this.#policies.keys()].filter(
      (one) => !this.#may('mayImport', cluster, one),
    );
    const imports = this.#importLists.get(closed.join()) ?? this.#listImports(new Set(closed));
    this.#importLists.set(closed.join(), imports);
    return imports;
  }

  /**
   * Lists the imports that fit within the limits. Services that the hub itself exports take
   * precedence, so that no site can crowd them out. The oldest exports come next.
   */
  #listImports(closed: ReadonlySet<string>): Imports {
    const ranked = [...this.#merged]
      .filter(([service]) => !closed.has(namespaceOf(service)))
      .map(([service, { imported, oldest }]) => {
        const rank = this.#exports.get(service)?.has(HUB) ? '0' : `1 ${oldest.created}`;
        return { imported, rank: `${rank} ${service}` };
      })
      .sort((a, b) => (a.rank < b.rank ? -1 : 1));
    const imports: ImportedService[] = [];
    let bytes = 0;
    for (const { imported } of ranked.slice(0, IMPORTS_MAX)) {
      bytes += bytesOf(imported);
      if (bytes <= IMPORTS_BYTES_MAX) imports.push(imported);
    }
    imports.sort((a, b) => (a.service < b.service ? -1 : 1));
    return { imports, ...(imports.length < ranked.length && { isTruncated: true }) };
  }
}

function withoutReadiness({ labels, report }: ClusterState): unknown {
  return [labels, report.noImports, report.exports.map((one) => ({ ...one, ready: true }))];
}

function take(dirty: Set<string>): string[] {
  const taken = [...dirty];
  dirty.clear();
  return taken;
}
