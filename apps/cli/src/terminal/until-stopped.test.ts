import { afterEach, expect, it, vi } from 'vitest';
import { untilStopped } from './until-stopped.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

it('a command cleans up after a Ctrl-C, which npm passes on, and ends at once at the next one', async () => {
  const exit = vi.spyOn(process, 'exit').mockImplementation(() => undefined as never);
  const now = vi.spyOn(performance, 'now').mockReturnValue(10_000);
  let end = (): void => undefined;
  const stopped = untilStopped(
    (signal) =>
      new Promise((resolve) => {
        end = () => resolve(signal.aborted);
      }),
  );
  const interrupt = (): void => process.listeners('SIGINT').at(-1)?.('SIGINT');
  interrupt();
  now.mockReturnValue(10_100);
  interrupt();
  expect(exit).not.toHaveBeenCalled();
  now.mockReturnValue(11_000);
  interrupt();
  expect(exit).toHaveBeenCalledWith(1);
  end();
  expect(await stopped).toBe(true);
});
