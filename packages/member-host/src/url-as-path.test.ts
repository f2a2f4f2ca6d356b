import { expect, it } from 'vitest';
import { findUrlAsPath } from './url-as-path.ts';

it.each(['gs://a', 'S3://a/b', 'gs:/a', 'file:///a', 'git+ssh://a', 'ada@10.0.0.1:/a'])('%s is a URL', (text) => {
  expect(findUrlAsPath(text)).toMatchObject({
    existing: undefined,
    message: expect.stringContaining('got a URL') as string,
  });
});

it.each(['a', './gs://a', '/mnt/gs://a', 'C:/a', 'backup-23:59', 'a/b:/c', '-'])('%s is a path', (text) => {
  expect(findUrlAsPath(text)).toBeUndefined();
});

it('the message has no password', () => {
  expect(findUrlAsPath('sftp://ada:secret@host/a')?.message).not.toContain('secret');
});
