/*
 * The lab's native addon: blocking system calls, which a real server must never make, and shared
 * memory. Used only by src/tools/herd/lab/syscalls.ts. Built only on Linux, because the lab
 * measures Linux.
 *
 * As in preforkd's main addon, each function makes one system call and returns its result or a
 * negated errno.
 */

#include "napi.h"

#include <time.h>
#include <unistd.h>

#include <sys/epoll.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>

/*
 * acceptBlocking(fd): waits if the listener is blocking. The new fd is blocking and close-on-exec.
 */
static int accept_blocking(int fd) {
  return accept4(fd, NULL, NULL, SOCK_CLOEXEC);
}

/* epollCreate(): creates a close-on-exec epoll instance. */
static int epoll_open(void) {
  return epoll_create1(EPOLL_CLOEXEC);
}

/* epollAdd(epollFd, fd, exclusive): watches fd for level-triggered EPOLLIN. */
static napi_value epoll_add(napi_env env, napi_callback_info info) {
  napi_value values[3];
  int epoll_fd, fd;
  bool exclusive;
  CHECK(fd_arguments(env, info, 3, values, &epoll_fd));
  CHECK(napi_get_value_int32(env, values[1], &fd));
  CHECK(napi_get_value_bool(env, values[2], &exclusive));
  struct epoll_event event = { .events = EPOLLIN, .data = { .fd = fd } };
  if (exclusive) event.events |= EPOLLEXCLUSIVE;
  return outcome(env, epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event));
}

/*
 * epollWait(epollFd, milliseconds): returns one ready fd, or -EAGAIN on timeout. A negative timeout
 * means no limit.
 */
static int epoll_wait_one(int epoll_fd, int milliseconds) {
  struct epoll_event event;
  int count = epoll_wait(epoll_fd, &event, 1, milliseconds);
  if (count == 0) return fail_with(EAGAIN);
  return count == -1 ? -1 : event.data.fd;
}

/* lockWaiting(fd): blocks until it has an exclusive flock. */
static int lock_waiting(int fd) {
  return flock(fd, LOCK_EX);
}

/* unlock(fd): releases the flock. */
static int unlock_fd(int fd) {
  return flock(fd, LOCK_UN);
}

/* sleep(microseconds): blocks the whole process. Returns -EINTR if a signal interrupts it. */
static int sleep_for(int microseconds) {
  struct timespec duration = { .tv_sec = microseconds / 1000000, .tv_nsec = microseconds % 1000000 * 1000L };
  return nanosleep(&duration, NULL);
}

/* timerSlack(nanoseconds): sets by how much the kernel may delay this thread's timeouts. */
static int timer_slack(int nanoseconds) {
  return prctl(PR_SET_TIMERSLACK, (unsigned long)nanoseconds, 0UL, 0UL, 0UL);
}

/*
 * memoryFile(): creates a close-on-exec memfd. Uses syscall() because glibc has memfd_create() only
 * since 2.27.
 */
static int memory_file(void) {
  return (int)syscall(SYS_memfd_create, "preforkd-herd", MFD_CLOEXEC);
}

static void unmap(napi_env env, void *data, void *hint) {
  (void)env;
  (void)munmap(data, (size_t)(uintptr_t)hint);
}

/*
 * mapShared(fd, size): maps the start of a file with MAP_SHARED and returns it as an ArrayBuffer.
 * It is unmapped when the buffer is garbage collected.
 */
static napi_value map_shared(napi_env env, napi_callback_info info) {
  napi_value values[2], result;
  int fd, size;
  CHECK(fd_arguments(env, info, 2, values, &fd));
  CHECK(napi_get_value_int32(env, values[1], &size));
  if (size <= 0) return number(env, -EINVAL);
  void *data = mmap(NULL, (size_t)size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (data == MAP_FAILED) return outcome(env, -1);
  if (napi_create_external_arraybuffer(env, data, (size_t)size, unmap, (void *)(uintptr_t)size, &result) != napi_ok) {
    (void)munmap(data, (size_t)size);
    return refuse(env);
  }
  return result;
}

static const struct function calls[] = {
  { "acceptBlocking", .one = accept_blocking },
  { "epollCreate", .none = epoll_open },
  { "epollAdd", epoll_add },
  { "epollWait", .two = epoll_wait_one },
  { "lockWaiting", .one = lock_waiting },
  { "unlock", .one = unlock_fd },
  { "sleep", .one = sleep_for },
  { "timerSlack", .one = timer_slack },
  { "memoryFile", .none = memory_file },
  { "mapShared", map_shared },
  { NULL },
};

NAPI_MODULE_INIT() {
  CHECK(add_functions(env, exports, calls));
  return exports;
}
