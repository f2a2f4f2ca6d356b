import { describe, expect, it } from 'vitest';
import { KvError } from '../values/errors.ts';
import { parseTarget, parseWebTarget, splitAddress } from './target.ts';

const pem = '-----BEGIN CERTIFICATE-----';

describe('parseTarget', () => {
  it.each([
    ['kv://127.0.0.1:7400', ['127.0.0.1:7400'], undefined],
    ['kv://a:1,b:2/', ['a:1', 'b:2'], undefined],
    ['kv://localhost', ['localhost:7400'], undefined],
    ['kv://[::1]:7400,[::1]', ['[::1]:7400'], undefined],
    ['kv://a?timeout=500ms', ['a:7400'], 500],
    ['kv://a/?timeout=250', ['a:7400'], 250],
    ['kv://a?timeout=5s', ['a:7400'], 5000],
    ['kv://a?timeout=2m', ['a:7400'], 120_000],
  ])('returns the nodes and the timeout of %s', (text, nodes, timeoutMs) => {
    expect(parseTarget(text)).toEqual({ nodes, timeoutMs });
  });

  it.each([
    ['kv://a?rack=eu%201a', { rack: 'eu 1a' }],
    ['kv://a?compression=false&timeout=5&rack=b', { compression: false, timeoutMs: 5, rack: 'b' }],
    ['kv://a?rack=b&data-centre=c&compression=true', { rack: 'b', dataCentre: 'c', compression: true }],
  ])('returns the options of %s, in a form that it accepts again', (text, options) => {
    expect(parseTarget(parseTarget(text))).toEqual({ nodes: ['a:7400'], ...options });
  });

  it.each([parseTarget, parseWebTarget])('ignores the rack over WebSocket, in build %#', (parse) => {
    const plain = parse('ws://a:1?timeout=5');
    for (const query of ['rack=a&timeout=5', 'timeout=5&rack=']) expect(parse(`ws://a:1?${query}`)).toEqual(plain);
    expect(parse({ nodes: ['ws://a:1'], timeoutMs: 5, rack: 'a' })).toEqual(plain);
    expect(parseWebTarget('kv://a:1?rack=a')).toEqual(parseWebTarget('kv://a:1'));
  });

  it('accepts an object, and trims and deduplicates its nodes', () => {
    expect(parseTarget({ nodes: [' a:1 ', 'a:1'], timeoutMs: 10 })).toEqual({ nodes: ['a:1'], timeoutMs: 10 });
  });

  it.each([
    '',
    'http://a:1',
    'kv://',
    'kv://a:1/shop',
    'kv://a:1?timeout=soon',
    'kv://a:1?timeout=0s',
    'kv://a:1?timeout=25d',
    'kv://a:1?retries=3',
    'kv://a:1?compression=yes',
    'kv://a:1?rack=a&rack=b',
    'kv://a:1?rack=%',
    'ws://a:1?data-centre=a',
    'kv://a:0',
    'kv://a:70000',
    'kv://a b:1',
    'kv://::1:7400',
    'kv://a:1,',
  ])('refuses %j', (text) => {
    expect(() => parseTarget(text)).toThrow(KvError);
  });

  it('refuses an empty list of nodes and an invalid timeout', () => {
    expect(() => parseTarget({ nodes: [] })).toThrow(/at least 1 address/);
    expect(() => parseTarget({ nodes: ['a'], timeoutMs: 0 })).toThrow(/1 to 2\^31-1 ms/);
    expect(() => parseTarget({ nodes: ['a'], timeoutMs: Number.NaN })).toThrow(/1 to 2\^31-1 ms/);
  });

  it.each(['kvs://a', { nodes: ['a'], tls: true }])('%j uses TLS with the CAs of the system', (target) => {
    expect(parseTarget(target).tls?.()).toEqual({});
    expect(parseTarget('kv://a').tls).toBeUndefined();
  });

  it('calls a tls function once when parsing, and again for each use', () => {
    let asked = 0;
    const target = parseTarget('kvs://a', { tls: () => ({ ca: `${pem}${(asked += 1)}` }) });
    expect(asked).toBe(1);
    expect(target.tls?.()).toEqual({ ca: `${pem}2` });
  });

  it.each<[object, string]>([
    [{ tls: { ca: 'ca.pem' } }, "pass readFileSync('ca.pem')"],
    [{ tls: { certificate: pem } }, 'tls.certificate needs tls.key as well'],
    [{ tls: { key: new TextEncoder().encode(pem) } }, 'tls.key needs tls.certificate as well'],
    [{ tls: { cert: pem } }, 'did you mean certificate?'],
    [{ ssl: true }, 'did you mean tls?'],
    [{ tls: { ca: Buffer.from(pem, 'utf16le').toString('utf8') } }, 'tls.ca is UTF-16 that was read as UTF-8'],
    [{ tls: { ca: Uint8Array.of(0, 0, 0, 45) } }, 'the bytes of tls.ca cannot be read: they are UTF-32'],
    [{ tls: { ca: Buffer.from(pem, 'utf16le') } }, 'UTF-16 without a byte order mark: save them as UTF-8'],
    [{ token: 'kv_abcdefgh_x' }, 'a token needs an encrypted connection'],
    [{ token: 'secret', tls: true }, 'token must be the whole kv_ token'],
    [{ password: 'x' }, 'did you mean token?'],
  ])('refuses %j with a message that says how to correct it', (options, message) => {
    expect(() => parseTarget({ nodes: ['a'], ...options })).toThrow(message);
  });

  it.each([
    ['UTF-8 with a byte order mark', Buffer.from(`\ufeff${pem}`)],
    ['UTF-16', Buffer.from(`\ufeff${pem}`, 'utf16le')],
    ['UTF-16, big endian', Buffer.from(`\ufeff${pem}`, 'utf16le').swap16()],
  ])('reads certificates that were saved in %s', (_, ca) => {
    expect(parseTarget({ nodes: ['a'], tls: { ca } }).tls?.()).toEqual({ ca: pem });
  });

  it('reads certificates with a comment in Latin-1', () => {
    const ca = Buffer.from(`Größe\n${pem}`, 'latin1');
    expect(parseTarget({ nodes: ['a'], tls: { ca } }).tls?.()).toEqual({ ca: `Gr\ufffd\ufffde\n${pem}` });
  });

  it('accepts a token over TLS or for a loopback address, and calls a token function for each use', () => {
    const tokens = ['kv_abcdefgh_1', 'kv_abcdefgh_2'];
    const { token } = parseTarget({ nodes: ['a'], tls: true, token: () => tokens.shift() ?? '' });
    expect(token?.()).toBe('kv_abcdefgh_2');
    for (const node of ['localhost', '127.0.0.1:7400', '[::1]']) {
      expect(parseTarget({ nodes: [node], token: 'kv_abcdefgh_1' }).token?.()).toBe('kv_abcdefgh_1');
    }
  });

  it('splitAddress returns the host and the port, which defaults to 7400', () => {
    expect(splitAddress('[::1]:80')).toEqual({ host: '::1', port: 80 });
    expect(splitAddress('a')).toEqual({ host: 'a', port: 7400 });
  });
});
