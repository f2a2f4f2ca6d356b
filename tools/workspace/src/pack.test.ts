import { expect, it } from 'vitest';
import { installCommand } from '../commands/pack-packages.mjs';

it('npm run pack prints a command that a shell reads as it was meant', () => {
  expect(installCommand('/home/ada/my projects')).toMatch(/^npm install '\/home\/ada\/my projects\/kv-[\d.]+\.tgz'$/);
});
