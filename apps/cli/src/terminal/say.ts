/**
 * Prints lines for the user of a command. If the reader of a pipe has ended, as after `| head`, the command goes on. If the disk has no
 * room for the lines, the command fails: they may hold a token or an invitation.
 */

export function say(message: string): void {
  print(process.stdout, message);
}

export function warn(message: string): void {
  print(process.stderr, message);
}

function print(stream: NodeJS.WriteStream, message: string): void {
  stream.write(`${message}\n`, (error?: NodeJS.ErrnoException | null) => {
    // The stream emits the error after this call, and an error without a listener ends the process.
    if (error?.code === 'EPIPE') stream.once('error', () => undefined);
  });
}
