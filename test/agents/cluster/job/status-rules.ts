/** The API only warns Skein's controllers of an inconsistent Job status, so tests check for it. */

import type { Test } from 'tap';
import type { Job } from '../../../../agents/common/kinds.ts';
import { validateJobStatus } from '../../../../src/resources/batch/job-status-validation.ts';
import { sameMeaning } from '../../../../src/resources/common/equality.ts';
import { fieldErrorText } from '../../../../src/resources/common/field-errors.ts';
import type { TestCluster } from '../support.ts';

/** Fails the test for each status that the API would refuse from another controller. */
export function requireValidStatuses(t: Test, { client }: TestCluster): void {
  const seen = new Map<string | undefined, Job>();
  const stop = client.informer('Job').subscribe(({ object }) => {
    const old = seen.get(object.metadata.uid);
    seen.set(object.metadata.uid, object);
    if (old === undefined || sameMeaning(object.status, old.status)) return;
    for (const error of validateJobStatus(object, old)) t.fail(fieldErrorText(error));
  });
  t.teardown(stop);
}
