/** Node cannot start a worker thread, or resolve a relative path, in a current directory that was deleted. */

/**
 * If the current directory was deleted, changes to one in which nobody can create a file, not even root. So a relative path still
 * fails, and leads to no file that the user did not mean.
 * @returns true if it was deleted
 */
export function leaveDeletedDirectory(): boolean {
  try {
    process.cwd();
    return false;
  } catch {
    try {
      process.chdir('/dev/fd');
    } catch {
      // Without /proc this fails, and calls that need a directory report their own errors.
    }
    return true;
  }
}
