/**
 * The timeline's page and tab. The URL holds the query: `kind`, `name`, `since`, `until` and
 * `search`.
 */

import type { ComponentChildren } from 'preact';
import { useEffect, useMemo, useState } from 'preact/hooks';
import type { ObjectRef } from '../../../console/api/types.ts';
import { Button } from '../../../console/ui/button.tsx';
import { SelectField, TextField } from '../../../console/ui/fields.tsx';
import {
  namespace as chosenNamespace,
  hrefWith,
  navigate,
  useParam,
} from '../../../console/ui/location.ts';
import { Page } from '../../../console/ui/page.tsx';
import { Empty, Loading } from '../../../console/ui/states.tsx';
import type { SearchKind } from '../protocol/search.ts';
import { KINDS, type Subject } from './kinds.ts';
import { loadTimeline } from './load.ts';
import { DEFAULT_SINCE, fromField, periodOf, toField } from './period.ts';
import { RowList } from './row-list.tsx';
import type { Question, Timeline } from './rows.ts';
import './timeline.css';

type Scope = Pick<Question, 'namespace' | 'subject'>;
type Params = Readonly<Record<'kind' | 'name' | 'since' | 'until' | 'search', string>>;

const TIME_HINT = '12h or 2027-01-05 03:00';

/** A workload or pod of the chosen namespace by its name, or else all its pods. */
export function TimelinePage() {
  const { kind, name } = useParams();
  const namespace = chosenNamespace.value;
  const subject = name === '' ? undefined : { kind: kind as SearchKind, name };
  return (
    <Page title="Timeline" fill>
      {namespace === '' ? (
        <Empty icon="logs" title="Choose a namespace above" />
      ) : (
        <Search scope={{ namespace, subject }} choosesSubject />
      )}
    </Page>
  );
}

export function TimelineTab({ subject }: { readonly subject: ObjectRef }) {
  const { namespace = '', kind, name } = subject;
  return (
    <div class="stack timeline-tab">
      <Search scope={{ namespace, subject: { kind, name } as Subject }} />
    </div>
  );
}

function useParams(): Params {
  const [[kind], [name], [since]] = [useParam('kind'), useParam('name'), useParam('since')];
  const [[until], [search]] = [useParam('until'), useParam('search')];
  const known = Object.hasOwn(KINDS, kind) ? kind : 'Deployment';
  return { kind: known, name, since: since || DEFAULT_SINCE, until, search };
}

function Search(props: { readonly scope: Scope; readonly choosesSubject?: boolean }) {
  const { scope, choosesSubject = false } = props;
  const params = useParams();
  const [round, setRound] = useState(0);
  const show = (next: Params) => {
    navigate(hrefWith(choosesSubject ? next : { ...next, kind: '' }));
    setRound(round + 1);
  };
  return (
    <>
      <Form params={params} choosesSubject={choosesSubject} onSubmit={show} />
      <Result key={JSON.stringify([scope, params, round])} scope={scope} params={params} />
    </>
  );
}

function Form(props: {
  readonly params: Params;
  readonly choosesSubject: boolean;
  readonly onSubmit: (params: Params) => void;
}) {
  const { params, choosesSubject, onSubmit } = props;
  const [edits, setEdits] = useState<Partial<Params>>({});
  useEffect(() => setEdits({}), [JSON.stringify(params)]);
  const shown = { ...params, since: toField(params.since), until: toField(params.until), ...edits };
  const field = (name: keyof Params) => ({
    value: shown[name],
    onValue: (value: string) => setEdits((others) => ({ ...others, [name]: value })),
  });
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    // A bound that was not edited keeps its fraction of a second.
    const since = edits.since === undefined ? params.since : fromField(edits.since);
    const until = edits.until === undefined ? params.until : fromField(edits.until);
    onSubmit({ ...shown, name: shown.name.trim(), since, until });
  };
  return (
    <form class="toolbar timeline-form" onSubmit={submit}>
      {choosesSubject && (
        <>
          <SelectField label="Kind" options={Object.keys(KINDS)} {...field('kind')} />
          <TextField label="Name" placeholder="all pods" {...field('name')} />
        </>
      )}
      <TextField label="From" placeholder={TIME_HINT} {...field('since')} />
      <TextField label="To" placeholder="now" {...field('until')} />
      <TextField label="Lines that contain" type="search" {...field('search')} />
      <Button type="submit" variant="primary" icon="search">
        Show
      </Button>
    </form>
  );
}

/** Loads the timeline only when it is mounted, so its `key` must change whenever its props do. */
function Result({ scope, params }: { readonly scope: Scope; readonly params: Params }) {
  const period = useMemo(() => periodOf(params.since, params.until, Date.now()), []);
  const [timeline, setTimeline] = useState<Timeline>();
  useEffect(() => {
    if (typeof period === 'string') return;
    const stop = new AbortController();
    void loadTimeline({ ...scope, ...period, search: params.search }, stop.signal).then(
      setTimeline,
    );
    return () => stop.abort();
  }, []);
  if (typeof period === 'string') return <Notice tone="error">{period}</Notice>;
  if (timeline === undefined) return <Loading label="Asking the nodes…" />;
  const { rows, lacks } = timeline;
  const hasLines = rows.some(({ type }) => type === 'line');
  return (
    <>
      {lacks.length > 0 && (
        <Notice tone="warning">
          {lacks.map((text) => (
            <p key={text}>{text}</p>
          ))}
        </Notice>
      )}
      {!hasLines && params.search !== '' && (
        <Notice tone="">None of the lines that could be read contains "{params.search}".</Notice>
      )}
      {rows.length > 0 ? (
        <RowList rows={rows} namespace={scope.namespace} />
      ) : (
        <Empty icon="logs" title="Nothing is known of this time" />
      )}
    </>
  );
}

function Notice(props: { readonly tone: string; readonly children: ComponentChildren }) {
  return (
    <div class={`notice ${props.tone}`} role={props.tone === 'error' ? 'alert' : 'status'}>
      {props.children}
    </div>
  );
}
