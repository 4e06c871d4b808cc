/**
 * The page that creates objects from a form, and creates or applies YAML. `?apiVersion=&kind=`
 * chooses the kind that it starts with.
 */

import './objects.css';
import { useState } from 'preact/hooks';
import type { ObjectRef } from '../api/types.ts';
import { Button } from '../ui/button.tsx';
import { lazy } from '../ui/lazy.tsx';
import { namespace as chosen, navigate, objectHref, useParam } from '../ui/location.ts';
import { Page } from '../ui/page.tsx';
import { Tabs } from '../ui/tabs.tsx';
import { toast } from '../ui/toast.tsx';
import { type Reviewed, reviewText } from './apply/changes.ts';
import { ChangesDialog } from './apply/changes-dialog.tsx';
import { TaskFailure, useTask } from './common/task.tsx';
import { createAll } from './create/create.ts';
import { FormView } from './create/form-view.tsx';
import { FORMS, type Form, type Values } from './create/forms.ts';
import { useDraft } from './editor/drafts.ts';
import type { Refusal } from './editor/editor.tsx';
import { writeYaml } from './editor/manifests.ts';

/** The text of the editor, and the values of each form by its kind. */
type Draft = { readonly yaml?: string; readonly forms?: Readonly<Record<string, Values>> };

const TABS = [
  ...FORMS.map(({ kind, label }) => ({ id: kind, label })),
  { id: 'yaml', label: 'YAML' },
];

const YamlView = lazy(() => import('./create/yaml-view.tsx').then((module) => module.YamlView));

export function CreatePage() {
  const apiVersion = useParam('apiVersion')[0] || 'apps/v1';
  const kind = useParam('kind')[0] || 'Deployment';
  const [asked, select] = useParam('tab');
  const form = FORMS.find((one) => one.kind === (asked || kind));
  const [draft, setDraft] = useDraft<Draft>('create');
  const [refusal, setRefusal] = useState<Refusal>();
  const [changes, setChanges] = useState<readonly Reviewed[]>();
  const task = useTask();
  const namespace = chosen.value || 'default';
  const create = async (text: string) => {
    const { created, problems } = await createAll(text, namespace);
    const names = created.map((one) => `${one.kind} ${one.name}`).join(', ');
    if (problems.length > 0 && names) toast(`Created only ${names}.`, 'error');
    if (problems.length > 0) return problems;
    setDraft(undefined);
    toast(`Created ${names}.`);
    navigate(objectHref(created[0] as ObjectRef));
    return undefined;
  };
  const createYaml = async (text: string) => {
    const problems = await create(text);
    setRefusal(problems && { text, problems });
  };
  const review = async (text: string) => {
    const { reviewed, problems } = await reviewText(text, namespace);
    setRefusal(problems.length > 0 ? { text, problems } : undefined);
    if (problems.length === 0) setChanges(reviewed);
  };
  const onApplied = () => {
    setDraft(undefined);
    if (changes?.[0]) navigate(objectHref(changes[0].object));
  };
  return (
    <Page title="Create">
      {changes && (
        <ChangesDialog
          changes={changes}
          onApplied={onApplied}
          onClose={() => setChanges(undefined)}
        />
      )}
      <Tabs label="Ways to create" tabs={TABS} selected={form?.kind ?? 'yaml'} onSelect={select}>
        {form ? (
          <FormTab
            key={form.kind}
            form={form}
            values={{ namespace, ...form.initial, ...draft?.forms?.[form.kind] }}
            onValues={(values) =>
              setDraft({ ...draft, forms: { ...draft?.forms, [form.kind]: values } })
            }
            onCreate={create}
            onYaml={(text) => {
              const kept = draft?.yaml?.trim();
              setDraft({
                ...draft,
                yaml: kept && kept !== text.trim() ? `${kept}\n---\n${text}` : text,
              });
              select('yaml');
            }}
          />
        ) : (
          <YamlView
            draft={draft?.yaml}
            onDraft={(yaml) => setDraft({ ...draft, yaml })}
            initialKind={{ apiVersion, kind }}
            namespace={namespace}
            refusal={refusal}
          >
            {(text) => (
              <>
                <Button
                  variant="primary"
                  busy={task.busy}
                  onClick={() => task.run(() => createYaml(text))}
                >
                  Create
                </Button>
                <Button onClick={() => task.run(() => review(text))}>Review and apply</Button>
              </>
            )}
          </YamlView>
        )}
      </Tabs>
    </Page>
  );
}

function FormTab(props: {
  readonly form: Form;
  readonly values: Values;
  readonly onValues: (values: Values) => void;
  readonly onCreate: (text: string) => Promise<Refusal['problems'] | undefined>;
  readonly onYaml: (text: string) => void;
}) {
  const { form, values } = props;
  const task = useTask();
  const text = () => writeYaml(...form.build(values));
  const create = async () => {
    const problems = await props.onCreate(text());
    if (problems) throw new Error([...new Set(problems.map(({ message }) => message))].join('\n'));
  };
  return (
    <FormView
      form={form}
      values={values}
      onValue={(name, value) => props.onValues({ ...values, [name]: value })}
      onSubmit={() => task.run(create)}
    >
      <TaskFailure of={task} />
      <div class="row">
        <Button type="submit" variant="primary" busy={task.busy}>
          Create
        </Button>
        <Button onClick={() => task.run(async () => props.onYaml(text()))}>Edit as YAML</Button>
      </div>
    </FormView>
  );
}
