/** Sets the title that `ps` shows for a kid. */

/**
 * Does nothing on macOS, where each change takes over 10 ms (nodejs/node#59678). That would make
 * the kid late for its orders.
 */
export function setKidTitle(title: string): void {
  if (process.platform !== 'darwin') process.title = title
}
