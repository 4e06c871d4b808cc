import t from 'tap';
import { imageFor } from '../../../../../agents/node/pods/images/image-for.ts';
import type {
  EnsureOptions,
  ImageOutcome,
  Images,
} from '../../../../../agents/node/pods/images/images.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { pod } from '../support/records.ts';

const image = { id: 'sha256:1', sizeBytes: 42, user: '', digests: [], reference: 'app:1' };
const never = new AbortController().signal;

/** The container's image and its pod's events for one result of `ensure`. */
async function told(
  outcome: ImageOutcome,
  meanwhile: (how: EnsureOptions, clock: VirtualClock) => void = () => {},
) {
  const clock = new VirtualClock();
  const events: string[] = [];
  const ensure = async (_pod: unknown, _wanted: unknown, how: EnsureOptions) => {
    meanwhile(how, clock);
    return outcome;
  };
  const got = await imageFor(
    { images: { ensure } as unknown as Images, clock },
    { pod: pod(), image: 'app:1', policy: undefined },
    ({ type, reason, message }) => void events.push(`${type} ${reason}: ${message}`),
    never,
  );
  return { got, events };
}

t.test(
  'image events: a pull is told with its time, its size, and where it came from',
  async (t) => {
    const pulled = { kind: 'pulled', image, tookMs: 523.4, waitedMs: 62_250 } as const;
    const { got, events } = await told({ ...pulled, from: undefined }, ({ onPull }) => onPull());
    t.strictSame(got, { kind: 'ready', image });
    t.same(events, [
      'Normal Pulling: Pulling image "app:1"',
      'Normal Pulled: Successfully pulled image "app:1" in 523ms (1m2.25s including waiting). Image size: 42 bytes.',
    ]);
    const other = await told({ ...pulled, from: 'node-b' });
    t.match(other.events[0], /Image size: 42 bytes\. It came from node-b\.$/);
  },
);

t.test('image events: a long pull says how far it is, twice a minute', async (t) => {
  const { events } = await told({ kind: 'present', image }, ({ onProgress }, clock) => {
    for (let second = 1; second <= 65; second++) {
      clock.advance(1_000);
      onProgress({ doneBytes: second, totalBytes: 100 });
    }
  });
  t.same(events, [
    'Normal Pulling: Pulling image "app:1": 30 of 100 bytes',
    'Normal Pulling: Pulling image "app:1": 60 of 100 bytes',
    'Normal Pulled: Container image "app:1" already present on machine',
  ]);
});

t.test('image events: what is in the way has the reason that clients know', async (t) => {
  const never = await told({ kind: 'never' });
  t.match(never.got, { kind: 'waits', reason: 'ErrImageNeverPull' });
  t.same(never.events, [
    'Warning ErrImageNeverPull: Container image "app:1" is not present with pull policy of Never',
    'Warning Failed: Error: ErrImageNeverPull',
  ]);
  const invalid = await told({ kind: 'invalid-name' });
  t.match(invalid.got, { kind: 'waits', reason: 'InvalidImageName' });
  t.match(invalid.events, [/^Warning InspectFailed: Failed to apply default image tag "app:1"/]);
  const failed = await told({ kind: 'failed', message: 'unknown' }, ({ onMissingSecrets }) =>
    onMissingSecrets(['one', 'two']),
  );
  t.match(failed.got, { kind: 'pull-failed', message: 'unknown' });
  t.same(failed.events, [
    'Warning FailedToRetrieveImagePullSecret: Unable to retrieve some image pull secrets (one, two); attempting to pull the image may not succeed.',
    'Warning Failed: Failed to pull image "app:1": unknown',
    'Warning Failed: Error: ErrImagePull',
  ]);
});
