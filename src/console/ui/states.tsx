/** The views of a page that has no data to show: not yet, none, or not for this user. */

import type { ComponentChildren } from 'preact';
import { ApiError, messageOf } from '../api/errors.ts';
import type { Live } from '../api/types.ts';
import { Icon, type IconName } from './icon.tsx';

const FAILURES: Readonly<Record<number, readonly [string, IconName]>> = {
  400: ['The request is not valid', 'warning'],
  403: ['You are not allowed to see this', 'lock'],
  404: ['Not found', 'search'],
  429: ['The node is busy', 'progress'],
  503: ['The cluster cannot answer this now', 'warning'],
};

export function Empty(props: {
  readonly title: string;
  readonly icon?: IconName;
  readonly children?: ComponentChildren;
}) {
  return (
    <div class="state">
      <Icon name={props.icon ?? 'box'} />
      <strong>{props.title}</strong>
      {props.children && <div>{props.children}</div>}
    </div>
  );
}

export function Loading({ label = 'Loading…' }: { readonly label?: string }) {
  return (
    <div class="state loading" role="status">
      <span class="spinner" />
      {label}
    </div>
  );
}

/** Anything thrown, with the API's own message. */
export function Failure(props: { readonly error: unknown; readonly children?: ComponentChildren }) {
  const known = props.error instanceof ApiError ? FAILURES[props.error.code] : undefined;
  const [title, icon] = known ?? ['This could not be loaded', 'error'];
  return (
    <div role="alert">
      <Empty title={title} icon={icon}>
        <p>{messageOf(props.error)}</p>
        {props.children}
      </Empty>
    </div>
  );
}

/**
 * Warns that the data next to it is no longer updated because of an API error. A lost connection is
 * reported in the header instead.
 */
export function Stale({ error }: { readonly error: Error | undefined }) {
  if (!(error instanceof ApiError)) return null;
  return (
    <p class="notice warning" role="status">
      This may be out of date: {error.message}
    </p>
  );
}

/** Renders the data of a hook of api/live.ts, or the reason why there is none. */
export function Loaded<T>(props: {
  readonly of: Live<T>;
  readonly children: (data: T) => ComponentChildren;
}) {
  const { data, error } = props.of;
  if (data === undefined) return error === undefined ? <Loading /> : <Failure error={error} />;
  return (
    <>
      <Stale error={error} />
      {props.children(data)}
    </>
  );
}
