/* System calls that affect this process or its children. */

#include "calls.h"

#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/resource.h>

#ifdef __linux__
#include <linux/capability.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

/*
 * Older headers lack these numbers, which are the same on every architecture. Kernels before 5.4
 * reject the calls.
 */
#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434
#endif
#ifndef SYS_pidfd_send_signal
#define SYS_pidfd_send_signal 424
#endif
#endif

/* exitAtOnce(code): calls _exit, which does not wait for threads. Does not return. */
static int exit_at_once(int code) {
  _exit(code);
}

/* descriptorLimit(): the soft RLIMIT_NOFILE; INT_MAX if it is unlimited. */
static int descriptor_limit(void) {
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) == -1) return -1;
  return limit.rlim_cur < INT_MAX ? (int)limit.rlim_cur : INT_MAX;
}

/* pageSize() */
static int page_size(void) {
  return (int)sysconf(_SC_PAGESIZE);
}

/* sessionOf(pid): the id of a process's session. */
static int session_of(int pid) {
  return (int)getsid(pid);
}

#ifdef __linux__
/*
 * setGroupCapability(on): adds CAP_SETGID to this thread's effective set, or removes it. It stays
 * in the permitted set. Returns 1, or 0 if there was nothing to change.
 */
static int set_group_capability(int on) {
  struct __user_cap_header_struct self = { _LINUX_CAPABILITY_VERSION_3, 0 };
  struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
  if (syscall(SYS_capget, &self, sets) == -1) return -1;
  uint32_t *effective = &sets[CAP_TO_INDEX(CAP_SETGID)].effective;
  if (((*effective & CAP_TO_MASK(CAP_SETGID)) != 0) == (on != 0)) return 0;
  *effective ^= CAP_TO_MASK(CAP_SETGID);
  return syscall(SYS_capset, &self, sets) == -1 ? -1 : 1;
}

/* probeSeccomp(): installs no filter. -EFAULT if the kernel supports filters. */
static int probe_seccomp(void) {
  return prctl(PR_SET_SECCOMP, (unsigned long)SECCOMP_MODE_FILTER, NULL, 0UL, 0UL);
}

/* parentDeathSignal(signal) */
static int parent_death_signal(int signal) {
  return prctl(PR_SET_PDEATHSIG, (unsigned long)signal, 0UL, 0UL, 0UL);
}

/* forbidDump(): disables core dumps, and tracing by other processes of the same user. */
static int forbid_dump(void) {
  return prctl(PR_SET_DUMPABLE, 0UL, 0UL, 0UL, 0UL);
}

/*
 * scheduleAsBatch(): changes SCHED_OTHER to SCHED_BATCH for this thread and its future children.
 * Uses raw system calls, because the wrappers in musl (Alpine Linux) always fail.
 */
static int schedule_as_batch(void) {
  struct sched_param none = { .sched_priority = 0 };
  if (syscall(SYS_sched_getscheduler, 0) != SCHED_OTHER) return 0;
  return (int)syscall(SYS_sched_setscheduler, 0, SCHED_BATCH, &none);
}

/* Weak, because the same binary also runs with musl, which lacks it. */
extern int malloc_trim(size_t pad) __attribute__((weak));

/* trimMalloc(): returns the free pages of malloc to the system. */
static int trim_malloc(void) {
  if (malloc_trim != NULL) (void)malloc_trim(0);
  return 0;
}

/* pidfdOpen(pid): opens a pidfd, close-on-exec. It becomes readable when the process dies. */
static int pidfd_open(int pid) {
  return (int)syscall(SYS_pidfd_open, pid, 0U);
}

/* pidfdSignal(fd, signal): sends a signal to the process of a pidfd. */
static int pidfd_signal(int fd, int signal) {
  return (int)syscall(SYS_pidfd_send_signal, fd, signal, NULL, 0U);
}

/*
 * waitFor(type, id, reap): a non-blocking waitid, which reaps the child only if `reap` is nonzero.
 * Returns [pid, code, status] from siginfo_t, or 0 if no child has exited.
 */
static napi_value wait_for(napi_env env, napi_callback_info info) {
  napi_value values[3];
  int type, id, reap;
  CHECK(arguments(env, info, 3, values));
  CHECK(napi_get_value_int32(env, values[0], &type));
  CHECK(napi_get_value_int32(env, values[1], &id));
  CHECK(napi_get_value_int32(env, values[2], &reap));
  siginfo_t ended = { .si_pid = 0 };
  int result = waitid((idtype_t)type, (id_t)id, &ended, WEXITED | WNOHANG | (reap ? 0 : WNOWAIT));
  if (result == -1 || ended.si_pid == 0) return outcome(env, result);
  return list(env, (const int64_t[]){ ended.si_pid, ended.si_code, ended.si_status }, 3);
}
#endif

char **split_strings(char *texts, size_t size) {
  size_t count = 0;
  for (size_t at = 0; at < size; at++) count += texts[at] == '\0';
  char **list = calloc(count + 1, sizeof *list);
  if (list == NULL) return NULL;
  for (size_t at = 0; at < count; at++) {
    list[at] = texts;
    texts += strlen(texts) + 1;
  }
  return list;
}

/*
 * execute(program, arguments, variables): calls execve with NUL-terminated strings, and returns
 * only on failure. The signal mask is cleared first, as a shell would.
 */
static napi_value execute(napi_env env, napi_callback_info info) {
  napi_value values[3];
  void *texts[3];
  size_t sizes[3];
  CHECK(arguments(env, info, 3, values));
  for (int i = 0; i < 3; i++) CHECK(napi_get_buffer_info(env, values[i], &texts[i], &sizes[i]));
  char **argv = split_strings(texts[1], sizes[1]), **variables = split_strings(texts[2], sizes[2]);
  int error = ENOMEM;
  if (argv != NULL && variables != NULL) {
    sigset_t none, saved_mask;
    (void)sigemptyset(&none);
    (void)pthread_sigmask(SIG_SETMASK, &none, &saved_mask);
    (void)execve(texts[0], argv, variables);
    error = errno;
    (void)pthread_sigmask(SIG_SETMASK, &saved_mask, NULL);
  }
  free(argv);
  free(variables);
  return number(env, -error);
}

const struct function process_calls[] = {
  { "exitAtOnce", .one = exit_at_once },
  { "descriptorLimit", .none = descriptor_limit },
  { "pageSize", .none = page_size },
  { "sessionOf", .one = session_of },
  { "setGroupCapability", .one = ONLY_LINUX(set_group_capability) },
  { "probeSeccomp", .none = ONLY_LINUX(probe_seccomp) },
  { "parentDeathSignal", .one = ONLY_LINUX(parent_death_signal) },
  { "forbidDump", .none = ONLY_LINUX(forbid_dump) },
  { "scheduleAsBatch", .none = ONLY_LINUX(schedule_as_batch) },
  { "trimMalloc", .none = ONLY_LINUX(trim_malloc) },
  { "pidfdOpen", .one = ONLY_LINUX(pidfd_open) },
  { "pidfdSignal", .two = ONLY_LINUX(pidfd_signal) },
  { "waitFor", ONLY_LINUX(wait_for) },
  { "execute", execute },
  { NULL },
};
