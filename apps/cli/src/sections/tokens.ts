import { define, type Section } from '../command-line/command.ts';
import { ca, flag, list, text } from '../command-line/options.ts';

const to = text('FILE', 'write the token to this file instead of printing it');

export const tokens: Section = {
  title: 'Tokens, in a cluster that speaks TLS',
  commands: [
    define({
      name: 'token create',
      summary: 'make a token for an application',
      about: ['It prints the variables that the application needs. Nobody can show the token again.'],
      forms: ["NAME --allow 'get,put,delete,scan KEYSPACE/PREFIX'"],
      options: {
        allow: list("'VERBS KEYSPACE[/PREFIX]'", 'allow get, put, delete or scan for these keys; * is every keyspace'),
        admin: flag('allow everything'),
        metrics: flag('allow reading the metrics'),
        ttl: text('DURATION', 'let the token expire after this time, such as 90d'),
        to,
        ca,
      },
      args: [1, 1],
      examples: [["shop --allow 'get,put default/cart:'", 'let the shop read and write keys that begin with cart:']],
      synonyms: ['add', 'new'],
      load: () => import('../commands/token/create.ts'),
    }),
    define({
      name: 'token list',
      summary: 'show the tokens and their permissions',
      forms: [''],
      options: { ca },
      args: [0, 0],
      examples: [['', 'show all tokens, with their ids']],
      load: () => import('../commands/token/list.ts'),
    }),
    define({
      name: 'token revoke',
      summary: 'make a token invalid',
      forms: ['ID'],
      options: { ca },
      args: [1, 1],
      examples: [['3f9a1c2b', 'revoke the token that has this id in kv token list']],
      load: () => import('../commands/token/revoke.ts'),
    }),
    define({
      name: 'token rotate',
      summary: 'replace a token by a new one with the same permissions',
      forms: ['ID'],
      options: { overlap: text('DURATION', 'how long the old token stays valid (default: 1h)'), to, ca },
      args: [1, 1],
      examples: [['3f9a1c2b --overlap 10m', 'give the application ten minutes to take the new token']],
      load: () => import('../commands/token/rotate.ts'),
    }),
  ],
};
