/** The TCP echo as a blocking handler for preforkd. */

export default function echo(connection) {
  connection.write(connection.read())
}
