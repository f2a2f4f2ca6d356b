/**
 * The folder that `kv init` writes. It is needed to renew certificates, and whoever has it can let anybody in.
 *
 *     kv-cluster/
 *       cluster.json            the members, those invited later, and further names under which they are reached
 *       ca.pem, ca.key          what signs certificates; only commands that sign read the key
 *       node-1.invitation       for `kv join`, one for each member
 *       admin.pem, admin.key    the certificate of a client that may do everything
 *       .client-keys            the hashes of the clients' keys
 *       servers.json            the servers that `kv scale` has started
 */
import { X509Certificate } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { MemberConfig } from '@kv/cluster-node';
import { makeFolder } from '@kv/member-host';
import { certificateDays, certify, createAuthority, type Credential } from '@kv/node/certificates';
import { clientNamePattern, holderOf } from '@kv/node/formats';
import { CommandError } from '../terminal/command-error.ts';
import { exportCommand } from '../terminal/export-command.ts';
import { warn } from '../terminal/say.ts';
import { emptyKeyList, writeClientFiles } from './client-keys.ts';
import { type Cluster, currentMembers, readClusterIn, readIn, withMove } from './cluster-description.ts';
import { hostOf, isShared } from './typed-server.ts';
import { gitIgnore, ignoreEverything, privateKey } from './file-kinds.ts';
import { type Invitation, invitationStart, writeInvitation } from './invitation.ts';
import { membersOn, perMachineIn, sharingWith } from './machines.ts';
import { checkKinds, type FileKind, type FileOfKind, isOfKind, type WholeFile, writeWhole } from './write-whole.ts';

const dayMs = 86_400_000;

const description: FileKind = {
  name: 'a list of servers that kv init wrote',
  isSecret: true,
  matches: (text) => Array.isArray((JSON.parse(text) as Cluster).topology.members),
};
const invitationKind: FileKind = {
  name: 'an invitation',
  isSecret: true,
  matches: (text) => text.includes(invitationStart),
};

export interface ClientCertificate {
  readonly name: string;
  /** This field and the next two are paths of PEM files. */
  readonly certificate: string;
  readonly key: string;
  readonly ca: string;
  readonly expires: Date;
  /** The `export` command that makes programs use this certificate. */
  readonly export: string;
}

export class ClusterFolder {
  readonly path: string;
  #cluster: Cluster;
  #authority: Credential | undefined;

  private constructor(path: string, cluster: Cluster) {
    this.path = path;
    this.#cluster = cluster;
  }

  get members(): readonly MemberConfig[] {
    return currentMembers(this.#cluster);
  }

  /** Like {@link members}, but lists each node at its real address, even if another node was invited to that address. */
  get placed(): readonly MemberConfig[] {
    return this.members.map((each) => ({ ...each, address: this.#cluster.displaced?.[each.id] ?? each.address }));
  }

  /** True if a node was invited to move away from this host. */
  hadNodeOn(host: string): boolean {
    return this.#cluster.movedFrom?.some((address) => hostOf(address).toLowerCase() === host.toLowerCase()) === true;
  }

  /** True if `kv init` put several nodes on each server. */
  get isLaidOut(): boolean {
    return perMachineIn(this.#cluster.topology.members) > 1;
  }

  /** The highest number of nodes on one server. */
  get perMachine(): number {
    const { members } = this;
    return Math.max(1, ...members.map((member) => this.#sharingWith(member, members)));
  }

  /** True if the node runs as `kv@NAME`. Otherwise it runs as `kv.service`, or in a terminal. */
  isInstance({ name }: Pick<MemberConfig, 'name'>): boolean {
    return this.isLaidOut || this.#cluster.instances?.includes(name) === true;
  }

  /**
   * Remembers that servers have several nodes from now on.
   * @param instances the new nodes that will run as `kv@NAME`
   */
  shareMachines(instances: readonly MemberConfig[]): void {
    if (this.isLaidOut) return;
    this.checkSigner();
    const names = new Set([...(this.#cluster.instances ?? []), ...instances.map(({ name }) => name)]);
    this.#cluster = { ...this.#cluster, hasNeighbours: true, instances: [...names] };
    this.#writeCluster();
  }

  /** Counts the nodes on this node's server. It ignores racks if nodes were added later, because the cluster then chooses the rack. */
  #sharingWith(member: MemberConfig, members: readonly MemberConfig[]): number {
    return this.#cluster.hasNeighbours
      ? membersOn(hostOf(member.address), members).length
      : sharingWith(member, members);
  }

  get #everyMember(): readonly MemberConfig[] {
    const { topology, joined = [] } = this.#cluster;
    return [...topology.members, ...joined];
  }

  /** @param asked the member's name, address or host; or its id, if another member was invited to its address by mistake */
  find(asked: string): MemberConfig | undefined {
    const matches = ({ id, name, address }: MemberConfig): boolean =>
      [id, name, address, hostOf(address)].includes(asked);
    return this.#everyMember.findLast(matches);
  }

  /**
   * Writes the folder of a new cluster. It replaces the files of a `kv init` that was interrupted before it wrote
   * `ca.key`.
   * @throws CommandError if the folder belongs to another cluster, or has files of another program that this would
   *   replace
   * @throws FolderError if it cannot be made
   */
  static async create(name: string, cluster: Cluster): Promise<ClusterFolder> {
    const path = resolve(name);
    // Check `admin.pem` too, because the operator may have moved `ca.key` out of a finished directory.
    if (['ca.key', 'admin.pem'].some((file) => existsSync(join(path, file)))) {
      const reason = `${path} holds the keys of a cluster already`;
      throw new CommandError(
        `${reason}: kv invite NODE prints the command for a server again. For another cluster, add --out DIR`,
        'FOLDER_IN_USE',
      );
    }
    const authority = await createAuthority(cluster.topology.clusterId);
    const folder = new ClusterFolder(path, cluster);
    const list = folder.#clusterFile();
    const wasInterrupted = isOfKind(list);
    const files = [
      // The command often runs in a project's directory, and git must not commit the secrets.
      { path: join(path, '.gitignore'), kind: gitIgnore, text: ignoreEverything },
      list,
      emptyKeyList(path),
      { path: join(path, 'ca.pem'), kind: unusedAuthority(wasInterrupted), text: authority.certificate },
      { path: join(path, 'ca.key'), kind: privateKey('an authority', false), text: authority.key },
    ];
    const adminKey = { path: join(path, 'admin.key'), kind: privateKey('a client', wasInterrupted) };
    checkKinds([...files, adminKey, ...folder.members.map((member) => folder.#invitationFile(member.name))], {
      remedy: `${path} has files of another program, so choose another directory with --out DIR`,
      code: 'FOLDER_IN_USE',
    });
    makeFolder(path);
    if (wasInterrupted) rmSync(adminKey.path, { force: true });
    writeWhole(files);
    return folder;
  }

  /** @throws CommandError */
  static open(name: string): ClusterFolder {
    const path = resolve(name);
    return new ClusterFolder(path, readClusterIn(path));
  }

  /**
   * Returns the invitation of a server that is to join the running cluster, and remembers the server unless its address is shared.
   * @param replace name of a member that is down for good, whose place the new one takes
   */
  async inviteNew(member: MemberConfig, replace?: string): Promise<string> {
    const invitation = await this.#invitationOf(member, replace);
    checkKinds([this.#invitationFile(member.name)]);
    if (!isShared(member.address)) {
      // `kv scale` invites several servers at once, and the others may have been added since this folder was opened.
      this.#cluster = readClusterIn(this.path);
      const { joined = [], replacing } = this.#cluster;
      const replaced = replace !== undefined && { replacing: { ...replacing, [member.id]: replace } };
      this.#cluster = { ...this.#cluster, joined: [...joined, member], ...replaced };
      this.#writeCluster();
    }
    return this.#writeInvitation(invitation);
  }

  /** Forgets a node that is gone for good, and deletes its invitation. */
  forget(name: string): void {
    const { topology, joined = [], left = [] } = this.#cluster;
    // The other initial nodes start from the first topology, so it must stay as it is.
    const founder = topology.members.find((member) => member.name === name);
    const gone = founder !== undefined && { left: [...left, founder.id] };
    this.#cluster = { ...this.#cluster, joined: joined.filter((member) => member.name !== name), ...gone };
    this.#writeCluster();
    rmSync(this.#invitationFile(name).path, { force: true });
  }

  /** Remembers the data centre of these members, so that later invitations name it. */
  nameDataCentre(dataCentre: string, names: readonly string[]): void {
    const named = (each: MemberConfig): MemberConfig => (names.includes(each.name) ? { ...each, dataCentre } : each);
    const { topology, joined = [] } = this.#cluster;
    const members = topology.members.map(named);
    // Rename the data centre in the keyspaces too, because a keyspace may name only data centres of the topology.
    const renamed = (name: string): string => (members.some((each) => each.dataCentre === name) ? name : dataCentre);
    const keyspaces = topology.keyspaces.map(({ replicas, ...keyspace }) => ({
      ...keyspace,
      replicas:
        typeof replicas === 'number'
          ? replicas
          : Object.fromEntries(Object.entries(replicas).map(([name, count]) => [renamed(name), count])),
    }));
    this.#cluster = { ...this.#cluster, topology: { ...topology, members, keyspaces }, joined: joined.map(named) };
    this.#writeCluster();
  }

  /**
   * Remembers the rack of these members, so that later invitations name it. A listed node that has left, or has yet to join, follows
   * the other nodes of its server.
   * @param present all members of the cluster
   */
  nameRack(rack: string, names: readonly string[], present: readonly MemberConfig[]): void {
    const named = (each: MemberConfig): MemberConfig => {
      const [model] = [
        ...present.filter(({ name }) => name === each.name),
        ...membersOn(hostOf(each.address), present),
      ];
      return model !== undefined && names.includes(model.name) ? { ...each, rack } : each;
    };
    const { topology, joined = [] } = this.#cluster;
    const members = topology.members.map(named);
    // The racks of the initial nodes also say whether these run as `kv@NAME`, and that must not change.
    const keepsLayout = perMachineIn(members) === perMachineIn(topology.members);
    this.#cluster = {
      ...this.#cluster,
      topology: keepsLayout ? { ...topology, members } : topology,
      joined: joined.map(named),
    };
    this.#writeCluster();
  }

  /** @throws CommandError if this folder cannot sign certificates */
  checkSigner(): void {
    this.#signer();
  }

  /** Returns the invitation of a member at a new address, and remembers the address. */
  async inviteMoved(member: MemberConfig, address: string): Promise<string> {
    this.#cluster = withMove(this.#cluster, member, address);
    const line = await this.invite(this.find(member.id) ?? member);
    this.#writeCluster();
    return line;
  }

  /**
   * Returns the invitation of a known node, with a new certificate. This directory cannot know whether an invitation was ever
   * used, so the new invitation also works for earlier nodes of the same name.
   */
  async invite(member: MemberConfig): Promise<string> {
    const all = this.#everyMember;
    const before = all.slice(0, all.indexOf(member)).filter(({ name }) => name === member.name);
    const again = (each: MemberConfig) => this.#invitationOf(each, this.#cluster.replacing?.[each.id]);
    const earlier = before.length > 0 && { earlier: await Promise.all(before.map(again)) };
    return this.#writeInvitation({ ...(await again(member)), ...earlier });
  }

  async #invitationOf(member: MemberConfig, replace: string | undefined): Promise<Invitation> {
    const { id, name, address } = member;
    const { topology, alsoNamed } = this.#cluster;
    const authority = this.#signer();
    // Servers that share an invitation each choose their id when they join.
    const holder = isShared(address) ? undefined : ({ type: 'member', clusterId: topology.clusterId, id } as const);
    const credential = await certify(authority, holder, [hostOf(address), ...alsoNamed]);
    // List all current nodes in the invitation, because the initial nodes may have left.
    const others = this.members.filter((other) => other.name !== name && other.address !== address);
    const present = { ...topology, members: others.length > 0 ? others : topology.members };
    const joining = !topology.members.includes(member) && { topology: present, joining: member, replace };
    const nodesOnMachine = this.#sharingWith(member, [...others, member]);
    const shared = nodesOnMachine > 1 && { nodesOnMachine };
    return { node: name, topology, ...joining, ...shared, ca: authority.certificate, ...credential };
  }

  #writeInvitation(invitation: Invitation): string {
    const line = writeInvitation(invitation);
    writeWhole([{ ...this.#invitationFile(invitation.node), text: `${line}\n` }]);
    return line;
  }

  #invitationFile(node: string): FileOfKind {
    return { path: join(this.path, `${node}.invitation`), kind: invitationKind };
  }

  /**
   * Writes a certificate for a client.
   * @throws CommandError
   */
  async certifyClient(name: string): Promise<ClientCertificate> {
    if (!clientNamePattern.test(name) || name.toLowerCase() === 'ca') {
      throw new CommandError(
        `a client's name must have 1 to 64 letters, digits, dots, - and _, and must not be "ca", got ${JSON.stringify(name)}`,
        'USAGE',
      );
    }
    const { clusterId } = this.#cluster.topology;
    const credential = await certify(this.#signer(), { type: 'client', clusterId, name });
    const [certificate, key] = [join(this.path, `${name}.pem`), join(this.path, `${name}.key`)];
    const kind = clientCertificate(clusterId);
    writeClientFiles({ path: certificate, kind, text: credential.certificate }, key, credential.key);
    const expires = new Date(new X509Certificate(credential.certificate).validTo);
    // Clear `KV_TOKEN`, because a token in the environment would take precedence over the certificate.
    const command = this.export({ KV_CLIENT_CERTIFICATE: certificate, KV_CLIENT_KEY: key, KV_TOKEN: '' });
    return { name, certificate, key, ca: join(this.path, 'ca.pem'), expires, export: command };
  }

  /** Returns the `export` command that gives programs the cluster's address and this identity. */
  export(identity: Readonly<Record<string, string>>): string {
    const url = `kvs://${this.members.map(({ address }) => address).join(',')}`;
    return exportCommand({ KV_URL: url, KV_CA: join(this.path, 'ca.pem'), ...identity });
  }

  /** @throws CommandError if the authority's key is not in the folder, or the authority has expired */
  #signer(): Credential {
    if (this.#authority !== undefined) return this.#authority;
    const certificate = readIn(this.path, 'ca.pem');
    const key = readIn(this.path, 'ca.key', 'this command signs a certificate, and needs the key of the authority');
    const expires = new Date(new X509Certificate(certificate).validTo);
    const renew = `make a new one with kv init --topology ${join(this.path, 'cluster.json')} --out DIR`;
    const daysLeft = (expires.getTime() - Date.now()) / dayMs;
    if (daysLeft <= 0)
      throw new CommandError(`the authority expired on ${expires.toISOString()}: ${renew}`, 'AUTHORITY_EXPIRED');
    if (daysLeft < certificateDays) {
      warn(`the authority expires on ${expires.toISOString()}, and this certificate with it: ${renew}`);
    }
    this.#authority = { certificate, key };
    return this.#authority;
  }

  #writeCluster(): void {
    writeWhole([this.#clusterFile()]);
  }

  #clusterFile(): WholeFile {
    const text = `${JSON.stringify(this.#cluster, undefined, 2)}\n`;
    return { path: join(this.path, 'cluster.json'), kind: description, text };
  }
}

function clientCertificate(clusterId: string): FileKind {
  const matches = (text: string): boolean => {
    const holder = holderOf(new X509Certificate(text));
    return holder?.type === 'client' && holder.clusterId === clusterId;
  };
  return {
    name: 'the certificate of a client of this cluster',
    matches,
    matchesSize: (bytes) => bytes > 600 && bytes < 1100,
  };
}

function unusedAuthority(wasInterrupted: boolean): FileKind {
  const matches = (text: string): boolean => wasInterrupted && new X509Certificate(text).subject.startsWith('CN=kv ');
  return { name: 'the authority of an interrupted kv init', matches };
}
