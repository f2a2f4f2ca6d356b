import { describe, expect, it } from 'vitest';
import { LineFile } from './line-file.ts';

/** A file on a disk that has `room` bytes left. */
class SmallFile {
  text = '';
  room = Infinity;
  readonly lines: LineFile = new LineFile(
    (bytes, from) => {
      if (this.room === 0) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
      const written = Math.min(bytes.length - from, this.room);
      this.room -= written;
      this.text += Buffer.from(bytes.subarray(from, from + written)).toString();
      return written;
    },
    (lost) => this.lines.write(`lost ${lost}\n`),
  );
}

describe('LineFile', () => {
  it('drops lines while writes fail, and reports their number once writes succeed', () => {
    const file = new SmallFile();
    file.lines.write('first\n');
    file.room = 0;
    for (const line of ['second\n', 'third\n']) file.lines.write(line);
    file.room = Infinity;
    for (const line of ['fourth\n', 'fifth\n']) file.lines.write(line);
    expect(file.text).toBe('first\nfourth\nlost 2\nfifth\n');
  });

  it('starts a new line after a partly written one', () => {
    const file = new SmallFile();
    file.room = 3;
    file.lines.write('first\n');
    file.room = Infinity;
    file.lines.write('second\n');
    expect(file.text).toBe('fir\nsecond\nlost 1\n');
  });

  it('keeps the count of lost lines if the report is lost too', () => {
    const file = new SmallFile();
    file.room = 0;
    for (const line of ['first\n', 'second\n']) file.lines.write(line);
    file.room = 'third\n'.length;
    file.lines.write('third\n');
    file.room = Infinity;
    file.lines.write('fourth\n');
    expect(file.text).toBe('third\nfourth\nlost 2\n');
  });
});
