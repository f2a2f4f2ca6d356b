/** Runs a measurement in a folder that is removed afterwards, and describes the run. */
import { withFolder } from '../measurement/directory.ts';
import { packageVersion } from '../measurement/package-version.ts';
import { describePlatform } from '../measurement/platform.ts';
import type { Run } from '../report/describe.ts';

/** `data` is the folder in which the new one is made. */
export async function inNewFolder<Found>(
  { data, quick }: { readonly data: string; readonly quick: boolean },
  measure: (folder: string) => Promise<Found>,
): Promise<{ readonly run: Run; readonly found: Found }> {
  const started = performance.now();
  const startedAt = new Date().toISOString();
  const platform = describePlatform(data);
  const found = await withFolder(data, measure);
  const seconds = (performance.now() - started) / 1000;
  const versions = { ours: packageVersion('@kv/client-sdk') };
  return { run: { quick, startedAt, seconds, platform, versions }, found };
}
