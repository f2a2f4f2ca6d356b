/** Reads from npm's output why an installation failed, and gives the reason and the remedy in one line. */

/**
 * @param {string} log npm's whole output
 * @param {readonly string[]} missing which of the compiling tools are not on the path
 * @returns {string}
 */
export function explainInstallFailure(log, missing) {
  if (/ENOSPC|No space left/.test(log)) return 'the disk is full: make room, and try again';
  if (withoutHeaders.test(log)) {
    return (
      'zstd-napi had to be compiled, which needs files from nodejs.org, and these cannot be ' +
      'downloaded: check the network and the proxy, then try again'
    );
  }
  if (/gyp ERR!|node-gyp|not found: make/.test(log)) return explainCompilation(missing);
  if (/EUSAGE|in sync/.test(log)) {
    return 'package-lock.json does not fit package.json: bring them together with npm install, and commit both';
  }
  if (/EACCES|EPERM|EROFS/.test(log)) return 'npm may not write here: check who owns this folder and ~/.npm';
  if (/ENOTFOUND|ECONNREFUSED|ECONNRESET|ETIMEDOUT|EAI_AGAIN/.test(log)) {
    return 'the package registry cannot be reached: check the network, then try again';
  }
  const lines = log.split('\n').filter((line) => /npm (error|ERR!)/.test(line));
  return `npm ci failed: ${(lines[0] || 'it said nothing').replace(/^npm (error|ERR!) ?/, '')}`;
}

/** The errors of node-gyp if it cannot download the headers of Node. It downloads them before it looks for make and a compiler. */
const withoutHeaders =
  /gyp ERR! stack (\w*Error\b.*(ECONN|ETIMEDOUT|EAI_AGAIN|Timeout|certificate|downloading)|is related to network)/;

/** @param {readonly string[]} missing */
function explainCompilation(missing) {
  const verb = missing.length === 1 ? 'is' : 'are';
  const cause = missing.length === 0 ? '' : `, and ${missing.join(', ')} ${verb} missing`;
  return (
    `zstd-napi had to be compiled and could not be${cause}: install a compiler ` +
    '(Debian and Ubuntu: apt-get install python3 make g++; macOS: xcode-select --install), then try again'
  );
}

/**
 * @param {string} log the output of the attempt to load the compiled packages
 * @returns {string}
 */
export function explainLoadFailure(log) {
  const line = log.split('\n').find((text) => /^\w*Error: /.test(text));
  return (
    `the packages were installed, but a compiled one does not load (${line || 'it said nothing'}): ` +
    'npm must be allowed to run their install scripts (npm config get ignore-scripts)'
  );
}
