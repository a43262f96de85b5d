/*
 * Sets close-on-exec and O_NONBLOCK on new descriptors, for systems that cannot do so atomically.
 */

#pragma once

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include <sys/socket.h>

/* If these flags exist, so do accept4 and pipe2. macOS has none of them. */
#if defined(SOCK_CLOEXEC) && defined(SOCK_NONBLOCK)
#define HAS_ATOMIC_FLAGS 1
#endif

/* FD_CLOEXEC is the only descriptor flag, so there is no need for F_GETFD. */
static inline int add_close_on_exec(int fd) {
  return fcntl(fd, F_SETFD, FD_CLOEXEC);
}

#ifndef HAS_ATOMIC_FLAGS
/* Sets both flags on a new descriptor. On failure, closes it and preserves errno. */
static inline int with_flags(int fd) {
  if (fd == -1) return -1;
  if (add_close_on_exec(fd) == -1 || fcntl(fd, F_SETFL, O_NONBLOCK) == -1) {
    int saved_errno = errno;
    (void)close(fd);
    errno = saved_errno;
    return -1;
  }
  return fd;
}

/* Sets FD_CLOEXEC on both ends of a new pair. On failure, closes them and preserves errno. */
static inline int close_both_on_exec(const int ends[2]) {
  if (add_close_on_exec(ends[0]) != -1 && add_close_on_exec(ends[1]) != -1) return 0;
  int saved_errno = errno;
  (void)close(ends[0]);
  (void)close(ends[1]);
  errno = saved_errno;
  return -1;
}
#endif
