/*
 * Loads a TCP echo server on loopback. Each client connects, sends a line, reads until EOF and
 * starts again. A client in Node.js would need as much CPU time as the server.
 *
 * Usage: echo-client PORT CLIENTS SECONDS. Prints how many exchanges succeeded and how many failed.
 * SIGINT ends it early.
 */

#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { MAX_CLIENTS = 256, MAX_WAIT_MS = 10 };

struct client {
  int fd;
  size_t received;
};

static const char line[] = "hello world\n";
static const size_t line_length = sizeof line - 1;

static volatile sig_atomic_t is_interrupted;

static void on_interrupt(int number) {
  (void)number;
  is_interrupted = true;
}

static double now_seconds(void) {
  struct timespec now;
  if (clock_gettime(CLOCK_MONOTONIC, &now) < 0) err(1, "clock_gettime");
  return now.tv_sec + now.tv_nsec / 1e9;
}

/* On loopback, connect() returns at once unless the backlog is full. */
static void start_exchange(struct client *client, int epoll, const struct sockaddr_in *server) {
  struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
  *client = (struct client){.fd = socket(AF_INET, SOCK_STREAM, 0)};
  if (client->fd < 0) err(1, "socket");
  if (connect(client->fd, (const struct sockaddr *)server, sizeof *server) < 0) err(1, "connect");
  if (send(client->fd, line, line_length, MSG_NOSIGNAL) < 0) err(1, "send");
  if (epoll_ctl(epoll, EPOLL_CTL_ADD, client->fd, &event) < 0) err(1, "epoll_ctl");
}

int main(int argc, char **argv) {
  int client_count = argc == 4 ? atoi(argv[2]) : 0;
  if (client_count < 1 || client_count > MAX_CLIENTS) errx(2, "expected PORT CLIENTS SECONDS");
  struct sockaddr_in server = {
      .sin_family = AF_INET,
      .sin_port = htons(atoi(argv[1])),
      .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
  };
  if (signal(SIGINT, on_interrupt) == SIG_ERR) err(1, "signal");
  int epoll = epoll_create1(0);
  if (epoll < 0) err(1, "epoll_create1");

  struct client clients[MAX_CLIENTS];
  long succeeded = 0, failed = 0;
  double deadline = now_seconds() + atof(argv[3]);
  for (int i = 0; i < client_count; i++) start_exchange(&clients[i], epoll, &server);
  while (!is_interrupted && now_seconds() < deadline) {
    struct epoll_event events[MAX_CLIENTS];
    int ready_count = epoll_wait(epoll, events, MAX_CLIENTS, MAX_WAIT_MS);
    if (ready_count < 0 && errno != EINTR) err(1, "epoll_wait");
    for (int i = 0; i < ready_count; i++) {
      struct client *client = events[i].data.ptr;
      char buffer[64];
      ssize_t length = read(client->fd, buffer, sizeof buffer);
      if (length > 0) {
        client->received += length;
        continue;
      }
      bool is_complete = length == 0 && client->received == line_length;
      succeeded += is_complete;
      failed += !is_complete;
      if (close(client->fd) < 0) err(1, "close");
      start_exchange(client, epoll, &server);
    }
  }
  printf("%ld %ld\n", succeeded, failed);
  return 0;
}
