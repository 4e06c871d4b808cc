import t from 'tap';
import { fullAmong } from '../../../../agents/node/volumes/full-volumes.ts';

const MIB = 2 ** 20;

t.test('volumes: one is full by its space or by its inodes', async (t) => {
  const hasRoom = (freeMib: number, inodesFree: number) => {
    const space = { usedBytes: (100 - freeMib) * MIB, availableBytes: freeMib * MIB };
    const disk = { ...space, capacityBytes: 100 * MIB, inodes: 100, inodesFree };
    return fullAmong([{ name: 'v', bytes: 0, files: 0, disk }]).map((one) => one.hasRoom);
  };
  t.strictSame(hasRoom(4, 4), []);
  t.strictSame([hasRoom(2, 50), hasRoom(50, 2)], [[true], [true]]);
  t.strictSame([hasRoom(0.1, 50), hasRoom(50, 0)], [[false], [false]]);
});
