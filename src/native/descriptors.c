/* System calls on file descriptors: flags, pipes, read, write, poll, locks and timers. */

#include "calls.h"
#include "descriptor-flags.h"

#include <poll.h>

#include <sys/file.h>
#include <sys/mman.h>

#ifdef __linux__
#include <sys/timerfd.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#endif

/* POLLRDHUP, which reports the peer's FIN, is not portable. */
#ifndef POLLRDHUP
#define POLLRDHUP 0
#endif

/* The value of Linux, which older C libraries do not define. */
#ifndef RWF_NOWAIT
#define RWF_NOWAIT 8
#endif

/*
 * The maximum size for writeText, in bytes. POSIX guarantees a PIPE_BUF of 512, so such a write is
 * atomic on every system.
 */
#define TEXT_LIMIT 512

/* getStatusFlags(fd) */
static int get_status_flags(int fd) {
  return fcntl(fd, F_GETFL);
}

/* setStatusFlags(fd, flags) */
static int set_status_flags(int fd, int flags) {
  return fcntl(fd, F_SETFL, flags);
}

/* keepOnExec(fd): undoes setCloseOnExec. */
static int keep_on_exec(int fd) {
  return fcntl(fd, F_SETFD, 0);
}

/*
 * duplicate(fd, min): copies a descriptor, close-on-exec, to the lowest free number that is at
 * least min.
 */
static int duplicate_fd(int fd, int min_fd) {
  return fcntl(fd, F_DUPFD_CLOEXEC, min_fd);
}

/* replace(fd, source): closes `fd` and makes it a close-on-exec copy of `source`. */
static int replace_fd(int fd, int source) {
#ifdef HAS_ATOMIC_FLAGS
  return dup3(source, fd, O_CLOEXEC);
#else
  return dup2(source, fd) == -1 ? -1 : add_close_on_exec(fd);
#endif
}

/* pipe(): [readFd, writeFd], both close-on-exec and blocking. */
static napi_value new_pipe(napi_env env, napi_callback_info info) {
  (void)info;
  int ends[2];
#ifdef HAS_ATOMIC_FLAGS
  if (pipe2(ends, O_CLOEXEC) == -1) return outcome(env, -1);
#else
  if (pipe(ends) == -1 || close_both_on_exec(ends) == -1) return outcome(env, -1);
#endif
  return list(env, (const int64_t[]){ ends[0], ends[1] }, 2);
}

#ifdef __linux__
/* memoryFile(): creates an empty memfd, close-on-exec and sealable. */
static int new_memory_file(void) {
  /* A raw system call, because glibc has memfd_create() only since 2.27. */
  return (int)syscall(SYS_memfd_create, "preforkd", MFD_CLOEXEC | MFD_ALLOW_SEALING);
}

/* seal(fd): makes a memfd immutable for every process that has it open. */
static int seal_file(int fd) {
  return fcntl(fd, F_ADD_SEALS, F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE);
}
#endif

/*
 * map(fd, size, offset): maps a part of a file as an ArrayBuffer (MAP_SHARED). It is never
 * unmapped.
 */
static napi_value map_file(napi_env env, napi_callback_info info) {
  napi_value values[3];
  int fd, size, offset;
  void *data;
  napi_value result;
  CHECK(fd_arguments(env, info, 3, values, &fd));
  CHECK(napi_get_value_int32(env, values[1], &size));
  CHECK(napi_get_value_int32(env, values[2], &offset));
  data = mmap(NULL, (size_t)size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, (off_t)offset);
  if (data == MAP_FAILED) return outcome(env, -1);
  if (napi_create_external_arraybuffer(env, data, (size_t)size, NULL, NULL, &result) == napi_ok) return result;
  /* Some embedders of Node.js forbid external buffers. */
  (void)munmap(data, (size_t)size);
  return number(env, -ENOTSUP);
}

/* write(fd, buffer, length) */
static ssize_t write_bytes(int fd, void *data, size_t size) {
  return write(fd, data, size);
}

#ifdef __linux__
/* writeNoWait(fd, buffer): a non-blocking write, even if the descriptor lacks O_NONBLOCK. */
static ssize_t write_no_wait(int fd, void *data, size_t size) {
  struct iovec bytes = { .iov_base = data, .iov_len = size };
  /* A raw system call, because glibc has pwritev2() only since 2.26. The offset -1 means none. */
  return syscall(SYS_pwritev2, fd, &bytes, 1L, -1L, -1L, RWF_NOWAIT);
}
#endif

/*
 * writeText(fd, text): writes an ASCII string without a Buffer. Returns -EMSGSIZE, and writes
 * nothing, if it exceeds TEXT_LIMIT.
 */
static napi_value write_text(napi_env env, napi_callback_info info) {
  napi_value values[2];
  int fd;
  size_t length;
  /* Room for one extra character and the NUL, so that an overlong string is detected. */
  char text[TEXT_LIMIT + 2];
  CHECK(fd_arguments(env, info, 2, values, &fd));
  CHECK(napi_get_value_string_latin1(env, values[1], text, sizeof text, &length));
  if (length > TEXT_LIMIT) return number(env, -EMSGSIZE);
  return outcome(env, write(fd, text, length));
}

/*
 * lock(fd): takes an exclusive flock; -EWOULDBLOCK if another process has it. Closing the
 * descriptor releases it.
 */
static int lock_fd(int fd) {
  return flock(fd, LOCK_EX | LOCK_NB);
}

/*
 * lockRecord(fd, forWriting): takes an OFD lock on the whole file; -EAGAIN if it is held elsewhere.
 * A write lock needs a writable descriptor. Systems without OFD locks fall back to flock, which any
 * reader can take.
 */
static int lock_record(int fd, int for_writing) {
#ifdef F_OFD_SETLK
  struct flock whole = { .l_type = for_writing ? F_WRLCK : F_RDLCK, .l_whence = SEEK_SET };
  return fcntl(fd, F_OFD_SETLK, &whole);
#else
  return flock(fd, (for_writing ? LOCK_EX : LOCK_SH) | LOCK_NB);
#endif
}

/* pollFor(fd, events, milliseconds): waits for the events. Returns revents, or 0 on timeout. */
static int poll_for(int fd, int events, int milliseconds) {
  struct pollfd entry = { .fd = fd, .events = (short)events };
  return poll(&entry, 1, milliseconds) == -1 ? -1 : entry.revents;
}

/*
 * pollIn(fd): returns revents, 0 if there is nothing to read. Includes POLLRDHUP if the system has
 * it. Never waits.
 */
static int poll_in(int fd) {
  return poll_for(fd, POLLIN | POLLRDHUP, 0);
}

#ifdef __linux__
/*
 * poll(fds, microseconds): waits until one of at most 8 descriptors is readable, and returns the
 * readable ones as a bit mask. A negative timeout waits forever. Linux only: macOS has no ppoll,
 * and only the lab needs this.
 */
static napi_value poll_some(napi_env env, napi_callback_info info) {
  napi_value values[2];
  napi_typedarray_type type;
  size_t count;
  void *data;
  int64_t microseconds;
  struct pollfd entries[8];
  CHECK(arguments(env, info, 2, values));
  CHECK(napi_get_typedarray_info(env, values[0], &type, &count, &data, NULL, NULL));
  CHECK(napi_get_value_int64(env, values[1], &microseconds));
  if (type != napi_int32_array || count > sizeof entries / sizeof entries[0]) return number(env, -EINVAL);
  for (size_t i = 0; i < count; i++) {
    entries[i] = (struct pollfd){ .fd = ((const int32_t *)data)[i], .events = POLLIN, .revents = 0 };
  }
  struct timespec limit = { .tv_sec = microseconds / 1000000, .tv_nsec = microseconds % 1000000 * 1000 };
  if (ppoll(entries, (nfds_t)count, microseconds < 0 ? NULL : &limit, NULL) == -1) return outcome(env, -1);
  int64_t ready = 0;
  for (size_t i = 0; i < count; i++) {
    if (entries[i].revents != 0) ready |= (int64_t)1 << i;
  }
  return number(env, ready);
}

/*
 * timerOpen(): creates a timerfd, close-on-exec and non-blocking. It becomes readable when it
 * expires.
 */
static int timer_open(void) {
  return timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
}

/*
 * timerSet(fd, seconds, nanoseconds): arms the timer relative to now, replacing any earlier time.
 * Zero disarms it.
 */
static int timer_set(int fd, int seconds, int nanoseconds) {
  struct itimerspec set = { .it_value = { .tv_sec = seconds, .tv_nsec = nanoseconds } };
  return timerfd_settime(fd, 0, &set, NULL);
}
#endif

const struct function descriptor_calls[] = {
  { "getStatusFlags", .one = get_status_flags },
  { "setStatusFlags", .two = set_status_flags },
  { "setCloseOnExec", .one = add_close_on_exec },
  { "keepOnExec", .one = keep_on_exec },
  { "duplicate", .two = duplicate_fd },
  { "replace", .two = replace_fd },
  { "pipe", new_pipe },
  { "memoryFile", .none = ONLY_LINUX(new_memory_file) },
  { "seal", .one = ONLY_LINUX(seal_file) },
  { "map", map_file },
  { "read", .bytes = read },
  { "write", .bytes = write_bytes },
  { "writeNoWait", .bytes = ONLY_LINUX(write_no_wait) },
  { "writeText", write_text },
  { "close", .one = close },
  { "lock", .one = lock_fd },
  { "lockRecord", .two = lock_record },
  { "pollIn", .one = poll_in },
  { "poll", ONLY_LINUX(poll_some) },
  { "pollFor", .three = poll_for },
  { "timerOpen", .none = ONLY_LINUX(timer_open) },
  { "timerSet", .three = ONLY_LINUX(timer_set) },
  { NULL },
};

const struct constant constants[] = {
  { "O_NONBLOCK", O_NONBLOCK },
  { "POLLIN", POLLIN },
  { "POLLOUT", POLLOUT },
  { "POLLERR", POLLERR },
  { "POLLHUP", POLLHUP },
  { "POLLNVAL", POLLNVAL },
  { "POLLRDHUP", POLLRDHUP },
  { "SOCK_STREAM", SOCK_STREAM },
  { "SOCK_DGRAM", SOCK_DGRAM },
  { NULL },
};
