/* The TCP echo as an inetd-style program: sends the client's first message back, and exits. */

#include <unistd.h>

int main(void) {
  char message[4096];
  ssize_t length = read(STDIN_FILENO, message, sizeof message);
  if (length <= 0) return length < 0;
  return write(STDOUT_FILENO, message, length) != length;
}
