/** PodTemplates: stored pod templates; no controller creates pods from them. */
import { column, NAME_COLUMN, templateCells } from '../../common/columns.ts';
import { declareKind, PLAIN, startGeneration } from '../../common/declare-kind.ts';
import { sameMeaning } from '../../common/equality.ts';
import { nextCount } from '../../common/int64.ts';
import { formatLabels } from '../../common/labels.ts';
import type { PodTemplate } from '../../generated/kinds.ts';
import { defaultPodTemplate } from './defaults.ts';
import { validatePodTemplate } from './validation/pod-spec.ts';
import { podWarnings } from './warnings.ts';

/** The declaration of PodTemplate. */
export const podTemplateKind = declareKind<PodTemplate>({
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'PodTemplate',
  plural: 'podtemplates',
  namespaced: true,
  schema: 'io.k8s.api.core.v1.PodTemplate',
  countsGeneration: true,
  defaults: (object) => {
    object.template ??= { spec: { containers: [] } };
    defaultPodTemplate(object.template);
  },
  prepareCreate: startGeneration,
  prepareUpdate: (object, old) => {
    const changed = !sameMeaning(object.template, old.template);
    const before = old.metadata.generation ?? 0;
    object.metadata.generation = changed ? nextCount(before) : before;
  },
  validate: ({ template }) =>
    template === undefined ? [] : validatePodTemplate(template, 'template'),
  warnings: ({ template }) => podWarnings(template, 'template'),
  columns: [
    NAME_COLUMN,
    column('Containers', 'Names of each container in the template.'),
    column('Images', 'Images referenced by each container in the template.'),
    column('Pod Labels', 'Labels of the pods that would be made of it.'),
  ],
  cells: ({ metadata, template }) => [
    metadata.name,
    ...templateCells(template),
    formatLabels(template?.metadata?.labels),
  ],
});
