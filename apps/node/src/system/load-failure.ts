/**
 * Says in one line why the program of a node does not load. The usual reason is an installation without install scripts:
 * they fetch the compiled parts of better-sqlite3 and zstd-napi. npm 12 runs only scripts that package.json allows.
 */
export function explainLoadFailure(error: unknown): string {
  const [reason = ''] = (error instanceof Error ? error.message : String(error)).split('\n');
  if (!/\.node\b/.test(reason)) return reason;
  return (
    `a compiled package does not load (${reason}): npm must run the install scripts: ` +
    'npm pkg set --json allowScripts.better-sqlite3=true allowScripts.zstd-napi=true && ' +
    'npm rebuild --ignore-scripts=false better-sqlite3 zstd-napi'
  );
}
