/** What a node answers of the keys of a sample: as it was when the sample was made, and as it must be for ever. */

/** Beside the data folders of the members. */
export const sampleFile = 'answers.json';

export interface KeptAnswer {
  /** `<keyspace>/keys/<key>`, or a keyspace. */
  readonly path: string;
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

const plain = ['text', 'json', 'compressed', 'empty', 'replaced', 'deleted', 'deleted-behind', 'mortal', 'expired'];

/** All that a sample holds. */
const keysOf: readonly string[] = [
  ...[...plain, 'hinted', 'hinted-mortal', 'replaced-often', 'never-written'].map((key) => `default/keys/${key}`),
  ...plain.map((key) => `strong/keys/${key}`),
  ...['two', 'resolved', 'deleted', 'mortal'].map((key) => `siblings/keys/${key}`),
  'mortal/keys/by-default',
  'dropped/keys/gone',
  ...['default', 'strong', 'siblings', 'mortal', 'dropped'],
];

/** Those that say what is stored. */
const headerNames = ['content-type', 'etag', 'kv-version', 'kv-deadline', 'kv-context'];

export async function readAnswers(keyspaces: string): Promise<KeptAnswer[]> {
  const answers: KeptAnswer[] = [];
  for (const key of keysOf) answers.push(await readAnswer(keyspaces, key));
  return answers;
}

export async function readAnswer(keyspaces: string, path: string, query = ''): Promise<KeptAnswer> {
  const answer = await fetch(`${keyspaces}/${path}${query}`);
  const headers = headerNames.flatMap((name): [string, string][] => {
    const value = answer.headers.get(name);
    return value === null ? [] : [[name, value]];
  });
  // What a problem says in words may change.
  const body = answer.status < 400 ? await answer.text() : '';
  return { path, status: answer.status, headers: Object.fromEntries(headers), body };
}

/** A keyspace may have more settings than it had. Releases before 0.12.0 do not say when a sibling was written. */
export function comparable(answer: KeptAnswer): unknown {
  const { path, status, body } = answer;
  if (status === 300) return { ...answer, body: body.replaceAll(/"writtenAt":\d+,/g, '') };
  if (path.includes('/') || status !== 200) return answer;
  const settings = JSON.parse(body) as Record<string, unknown>;
  const known = ['name', 'replicas', 'mode', 'conflict', 'sloppy', 'ttlMs', 'compressed', 'since'];
  return { path, settings: known.map((name) => settings[name]) };
}

/** Only the soak opens the samples of 0.7.0 and 0.8.0, because 0.6.0 and 0.9.0 have the same formats. */
export const soakReleases: readonly string[] = ['0.7.0', '0.8.0'];
