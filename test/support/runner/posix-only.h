/*
 * Makes the native code compile as if for a plain POSIX system, much like macOS and the BSDs.
 * test/support/runner/posix.mjs includes this before every source file, with PREFORKD_POSIX_ONLY
 * defined.
 */

#pragma once

/* Include the system headers first, because they must see the real platform macros. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <node_api.h>
#include <uv.h>

/*
 * Hides accept4, pipe2, the backlog length, the parent-death signal, pidfd, timerfd, waitid,
 * seccomp and prctl.
 */
#undef __linux__
#undef SOCK_CLOEXEC
#undef SOCK_NONBLOCK
#undef POLLRDHUP
#undef F_OFD_SETLK
#undef SO_DOMAIN
#undef SO_MEMINFO
