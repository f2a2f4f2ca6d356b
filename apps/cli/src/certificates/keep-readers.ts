/** Gives a new file the permissions of the file that it replaces, because a service may read it as another user. */
import { chmodSync, chownSync, closeSync, openSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

interface ExtendedAttributes {
  getAttrSync(descriptor: number, name: string): ArrayBuffer | null;
  setAttrSync(descriptor: number, name: string, value: ArrayBuffer, offset: number, length: number): void;
  removeAttrSync(descriptor: number, name: string): void;
}

/** Linux keeps the ACL of a file in this extended attribute. */
const aclAttribute = 'system.posix_acl_access';

/**
 * Copies the owner, the group, the mode and the ACL. A secret never becomes readable for everybody, or for another group.
 * @returns who can no longer read the file, if anybody
 */
export function keepReaders(from: string, to: string, isSecret: boolean): string | undefined {
  const before = statSync(from, { throwIfNoEntry: false });
  if (before === undefined) return undefined;
  const made = statSync(to);
  const hasGroup = made.gid === before.gid || succeeds(() => chownSync(to, -1, before.gid));
  // With an ACL, the group's bits of the mode are the ACL's mask. Without that ACL, they would admit other users.
  const keepsGroup = hasGroup && succeeds(() => copyAcl(from, to));
  const allowed = isSecret ? (keepsGroup ? 0o770 : 0o700) : 0o777;
  // Some file systems have no modes. The mode comes before the owner, because only the owner may set it.
  succeeds(() => chmodSync(to, (before.mode & allowed) | 0o400));
  const keepsOwner = made.uid === before.uid || succeeds(() => chownSync(to, before.uid, -1));
  const { mode } = statSync(to);
  if ((mode & 0o004) !== 0) return undefined;
  if ((before.mode & 0o004) !== 0) return 'was readable for all users, and is not any more';
  if (!keepsOwner) return `no longer belongs to user ${before.uid}`;
  const groupLost = (before.mode & 0o040) !== 0 && !(keepsGroup && (mode & 0o040) !== 0);
  return groupLost ? `is no longer readable for group ${before.gid}` : undefined;
}

/** Also removes an ACL that the new file has inherited from its directory. It grants nothing to "other" users: the mode does that. */
function copyAcl(from: string, to: string): void {
  if (process.platform !== 'linux') return;
  const acl = withFile(from, readAcl);
  withFile(to, (descriptor) => {
    if (acl !== null) {
      // The last entry is that of other users: a tag and the permissions of two bytes each, and an id of four.
      new DataView(acl).setUint16(acl.byteLength - 6, 0);
      attributes().setAttrSync(descriptor, aclAttribute, acl, 0, acl.byteLength);
    } else if (readAcl(descriptor) !== null) {
      attributes().removeAttrSync(descriptor, aclAttribute);
    }
  });
}

function readAcl(descriptor: number): ArrayBuffer | null {
  try {
    return attributes().getAttrSync(descriptor, aclAttribute);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOTSUP') return null;
    throw error;
  }
}

/** The package's own loader does not find its binary on musl systems such as Alpine. @throws if this CPU has no binary */
function attributes(): ExtendedAttributes {
  const load = createRequire(import.meta.url);
  const folder = dirname(load.resolve('fs-native-extensions/package.json'));
  return load(join(folder, 'prebuilds', `linux-${process.arch}`, 'fs-native-extensions.node')) as ExtendedAttributes;
}

function withFile<Result>(path: string, use: (descriptor: number) => Result): Result {
  const descriptor = openSync(path, 'r');
  try {
    return use(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function succeeds(change: () => void): boolean {
  try {
    change();
    return true;
  } catch {
    return false;
  }
}
