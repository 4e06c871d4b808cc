/** The specs of Schedule, Workflow and StatusCheck, with Chaos Mesh's fields and defaults. */

import * as v from 'valibot';
import {
  about,
  anyObject,
  choice,
  flag,
  int32,
  integer,
  list,
  map,
  object,
  orElse,
} from '../../../../resources/declared/schema.ts';
import type { Container, Volume } from '../../../../resources/generated/kinds.ts';
import { anything, duration, string, stringMap, strings } from './shared.ts';

const EMBEDDED = {
  podChaos: anything,
  networkChaos: anything,
  stressChaos: anything,
  dnsChaos: anything,
  httpChaos: anything,
  ioChaos: anything,
  timeChaos: anything,
};

export const SCHEDULE = object({
  'schedule!': about('A cron schedule in UTC, or an interval such as @every 5m.', string),
  'type!': about('The kind to create. Its spec is in the field of that name.', string),
  concurrencyPolicy: orElse('Forbid', choice('Forbid', 'Allow')),
  // Unfinished runs are always kept. Default: 1, and 10 for GameDays.
  historyLimit: about('How many finished runs are kept.', int32(1)),
  // A run that could not start within this time is skipped. By default it starts late instead.
  startingDeadlineSeconds: v.nullable(integer(1)),
  ...EMBEDDED,
  workflow: anything,
  gameDay: anything,
});

export const TASK = object({
  'container!': anyObject<Container>(),
  volumes: list(anyObject<Volume>()),
  labels: stringMap,
});

/** Without an expression, the branch is always taken. */
export const BRANCH = object({ 'target!': string, expression: string });

export const TEMPLATE = object({
  'name!': string,
  'templateType!': about(
    'Serial, Parallel, Suspend, Task, Schedule, StatusCheck, or a kind of experiment.',
    string,
  ),
  deadline: about('The duration after which the step and those below it end.', string),
  children: strings,
  task: TASK,
  conditionalBranches: list(BRANCH),
  ...EMBEDDED,
  schedule: anything,
  statusCheck: anything,
  // Default: true.
  abortWithStatusCheck: flag,
});

export const WORKFLOW = object({
  'entry!': about('The name of the first template.', string),
  'templates!': list(TEMPLATE),
});

export const STATUS_CHECK = object({
  mode: orElse('Synchronous', choice('Synchronous', 'Continuous')),
  type: orElse('HTTP', choice('HTTP')),
  duration,
  timeoutSeconds: orElse(1, int32(1)),
  intervalSeconds: orElse(10, int32(1)),
  failureThreshold: orElse(3, int32(1)),
  successThreshold: orElse(1, int32(1)),
  recordsHistoryLimit: orElse(100, int32(1, 1000)),
  http: object({
    'url!': string,
    method: orElse('GET', choice('GET', 'POST')),
    headers: map(strings),
    body: string,
    'criteria!': object({ 'statusCode!': about('A code or a range, such as 200-299.', string) }),
  }),
});
