import { describe, expect, it } from 'vitest';
import { GossipError } from './errors.ts';
import { type GossiperOptions, resolveOptions } from './gossiper-options.ts';

const minimal: GossiperOptions = { id: 'a', clusterId: 'c1', address: 'a:1', generation: 1 };

describe('resolveOptions', () => {
  it('scales every default with the heartbeat interval', () => {
    expect(resolveOptions(minimal)).toEqual({
      ...minimal,
      status: 'joining',
      seeds: [],
      heartbeatIntervalMs: 1000,
      fanout: 3,
      phiThreshold: 8,
      minDeviationMs: 500,
      arrivalWindow: 128,
      confirmations: 3,
      suspicionMinMs: 2000,
      suspicionMaxMs: 12_000,
      maxLocalPauseMs: 2000,
      maxLocalHealth: 4,
      leftRetentionMs: 60_000,
      downRetentionMs: Number.POSITIVE_INFINITY,
      maxMembers: 1024,
      maxMessageBytes: Number.POSITIVE_INFINITY,
      maxGenerationJump: 1_000_000,
      forgotten: [],
    });
    expect(resolveOptions({ ...minimal, heartbeatIntervalMs: 200 })).toMatchObject({
      minDeviationMs: 100,
      suspicionMinMs: 400,
      suspicionMaxMs: 2400,
      maxLocalPauseMs: 400,
      leftRetentionMs: 12_000,
    });
  });

  it.each<[keyof GossiperOptions, unknown, string]>([
    ['id', '', 'option id must be well-formed text of 1 to 64 bytes, got ""'],
    ['id', 'é'.repeat(33), 'option id must be well-formed text of 1 to 64 bytes'],
    ['clusterId', 7, 'option clusterId must be well-formed text of 1 to 64 bytes, got 7'],
    ['address', 'a'.repeat(256), 'option address must be well-formed text of 1 to 255 bytes'],
    ['seeds', ['b:1', ''], 'option seeds must be well-formed text'],
    ['status', 'left', 'option status must be joining, normal or leaving, got "left"'],
    ['generation', 0, 'option generation must be an integer from 1 to 1000000, got 0'],
    ['generation', 1_000_001, 'option generation must be an integer from 1 to 1000000, got 1000001'],
    ['heartbeatIntervalMs', 0, 'option heartbeatIntervalMs must be a number from 1'],
    [
      'heartbeatIntervalMs',
      '1000',
      'option heartbeatIntervalMs must be a number from 1 to 9007199254740991, got "1000"',
    ],
    ['fanout', 1.5, 'option fanout must be an integer from 1'],
    ['phiThreshold', Number.NaN, 'option phiThreshold must be a number from 1'],
    ['minDeviationMs', 0, 'option minDeviationMs must be a number'],
    ['arrivalWindow', 1, 'option arrivalWindow must be an integer from 2'],
    ['confirmations', -1, 'option confirmations must be an integer from 0'],
    ['suspicionMinMs', -1, 'option suspicionMinMs must be a number from 0'],
    ['suspicionMaxMs', 1999, 'option suspicionMaxMs must be a number from 2000'],
    ['maxLocalPauseMs', 999, 'option maxLocalPauseMs must be a number from 1000'],
    ['maxLocalHealth', 0.5, 'option maxLocalHealth must be an integer from 0'],
    ['leftRetentionMs', Number.POSITIVE_INFINITY, 'option leftRetentionMs must be a number from 0'],
    ['downRetentionMs', -1, 'option downRetentionMs must be a number from 0'],
    ['maxMessageBytes', Number.NaN, 'option maxMessageBytes must be an integer from 1'],
    ['maxMembers', 0, 'option maxMembers must be an integer from 1'],
    ['maxGenerationJump', 0, 'option maxGenerationJump must be an integer from 1'],
    [
      'forgotten',
      [{ id: 'a', generation: 1 }],
      'option generation must be more than 1, the forgotten generation of this member, got 1',
    ],
    ['forgotten', [{ id: 'b', generation: 0.5 }], 'option forgotten must be an integer from 0'],
  ])('refuses %s = %j', (name, value, message) => {
    const attempt = (): unknown => resolveOptions({ ...minimal, [name]: value });
    expect(attempt).toThrow(GossipError);
    expect(attempt).toThrow(message);
    expect(attempt).toThrow(expect.objectContaining({ code: 'INVALID_OPTION' }));
  });
});
