/** Returns the `ExecStart` of a unit of systemd as a line for a shell. */
export function commandIn(unit: string): string {
  const [, command = ''] = /^ExecStart=(.*)$/m.exec(unit.replaceAll('\\\n', '')) ?? [];
  return command.replaceAll('$$', '$');
}
