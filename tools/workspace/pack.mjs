/** `npm run pack` without the installation. Nx runs it before it publishes. */
import { enter } from './enter.mjs';

enter(() => import('./commands/pack-packages.mjs'));
