/** Rates and fsync latency of a directory, by fio. */

export type DiskFigures = {
  readonly writeMibPerSecond: number;
  readonly readMibPerSecond: number;
  /** Writes of 4 KiB to random places, with one fsync at the end. */
  readonly scatteredPerSecond: number;
  /** The mean time of a write of 4 KiB with its fsync. */
  readonly fsyncMs: number;
};

export type FioOptions = {
  readonly directory: string;
  /** The name of fio's job, after which its test file is named. */
  readonly name: string;
  readonly sizeMib: number;
  /** Runs before the reads. Default: nothing. */
  readonly dropCaches?: () => Promise<unknown>;
};

/** `bw` is in KiB a second. */
type Job = Record<'read' | 'write', { readonly bw: number; readonly iops: number }>;

const SEQUENTIAL = '--bs=1M --direct=1 --ioengine=libaio --iodepth=4';
const SCATTERED = '--bs=4k --direct=1 --ioengine=libaio --iodepth=16';

/**
 * Measures with fio. `run` runs a command on the machine that has the directory. The test file is
 * not deleted, so that the next file gets blocks that were never written.
 */
export async function measureDisk(
  run: (args: string[]) => Promise<string>,
  options: FioOptions,
): Promise<DiskFigures> {
  const { directory, name, sizeMib, dropCaches } = options;
  const fio = async (flags: string): Promise<Job> => {
    const job = `fio --output-format=json --name=${name} --size=${sizeMib}M ${flags}`;
    const output = await run([...job.split(' '), `--directory=${directory}`]);
    return (JSON.parse(output) as { jobs: [Job] }).jobs[0];
  };
  const { write } = await fio(`--rw=write ${SEQUENTIAL} --end_fsync=1`);
  await dropCaches?.();
  const { read } = await fio(`--rw=read ${SEQUENTIAL}`);
  const scattered = await fio(`--rw=randwrite ${SCATTERED} --runtime=1 --end_fsync=1`);
  const synced = await fio('--rw=write --bs=4k --fsync=1 --runtime=2');
  return {
    writeMibPerSecond: write.bw / 1024,
    readMibPerSecond: read.bw / 1024,
    scatteredPerSecond: scattered.write.iops,
    fsyncMs: 1000 / synced.write.iops,
  };
}
