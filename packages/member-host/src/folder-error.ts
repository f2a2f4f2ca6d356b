/**
 * - `FOLDER_UNAVAILABLE`: a folder cannot be made.
 * - `DATA_UNWRITABLE`: the data folder cannot be made, this user cannot write in it, or the system is Windows.
 * - `DATA_FOREIGN`: the data folder holds the files of another program.
 * - `DATA_DAMAGED`: its `cluster.json` is missing or cannot be understood.
 */
export type FolderErrorCode = 'FOLDER_UNAVAILABLE' | 'DATA_UNWRITABLE' | 'DATA_FOREIGN' | 'DATA_DAMAGED';

/** A folder cannot be used. The message names it and gives the reason in one line. */
export class FolderError extends Error {
  override readonly name = 'FolderError';
  readonly code: FolderErrorCode;

  constructor(code: FolderErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
