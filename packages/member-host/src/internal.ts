/**
 * Names that only the packages of this workspace use. They may change in any release.
 * @packageDocumentation
 */
export { embeddedLockFile, type FolderHolder, readFolderHolder, writeServedAddress } from './folder-holder.ts';
export { syncFile, syncFolder, syncFolderNow } from './sync.ts';
export { centresIn, withVotersInTurn } from './first-voters.ts';
export { findUrlAsPath, type UrlAsPath } from './url-as-path.ts';
