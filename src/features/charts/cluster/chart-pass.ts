/** What the parts of the controller know of one chart during one reconcile. */

import type { IgnoreRule } from '../../../../agents/common/manifests/ignored-fields.ts';
import type { ApplierComponents } from '../../../../agents/common/manifests/object-writer.ts';
import type { Owner } from '../../../../agents/common/manifests/ownership.ts';
import type { ChartSecrets } from './chart-secrets.ts';
import type { ChartWriter } from './chart-writer.ts';
import type { ChartFacts } from './decide-chart.ts';
import type { History } from './history.ts';

/** Its `objectApi` has the rights of the chart. */
export type ChartPass = ChartFacts &
  ApplierComponents & {
    readonly writer: ChartWriter;
    readonly owner: Owner;
    readonly history: History;
    readonly secrets: ChartSecrets;
    /** The HelmChart's rules for fields and objects whose changes are no drift. */
    readonly ignoreRules: readonly IgnoreRule[];
    /** The HelmChart as kubectl names it. */
    readonly reference: string;
    readonly isOfBundle: boolean;
    readonly signal: AbortSignal;
  };
