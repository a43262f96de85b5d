/*
 * Starts a program on a socket without copying this process (Linux). The program gets what libuv
 * and launch.c would give it. Errors are only returned: the caller lets the launcher report them.
 */

#include "calls.h"

#ifdef __linux__

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

/* Older headers lack this number, which is the same on every architecture. */
#ifndef SYS_close_range
#define SYS_close_range 436
#endif

#define CANNOT_EXECUTE 127

/*
 * Signals are changed with raw system calls, because the C library's functions skip those that it
 * reserves. The layout of the kernel's sigaction varies, but all zeros always means SIG_DFL.
 */
#define SIGNAL_SET_SIZE ((size_t)(_NSIG / 8))
static const unsigned long default_action[8], no_signals[2], all_signals[2] = { ~0UL, ~0UL };

static long set_signal_mask(const unsigned long *mask, unsigned long *previous) {
  return syscall(SYS_rt_sigprocmask, SIG_SETMASK, mask, previous, SIGNAL_SET_SIZE);
}

/*
 * Calls `run` in a vfork child, while this thread is suspended. Returns the pid once the child has
 * called exec. If `run` returns instead, reaps the child and fails with the errno that `run` left.
 *
 * The child shares this process's memory, so `run` may only make system calls. It starts with all
 * signals blocked, because a handler of Node.js must not run in it.
 */
static pid_t run_in_child(void (*run)(const void *), const void *argument) {
  unsigned long saved_mask[2];
  volatile int error = 0;
  if (set_signal_mask(all_signals, saved_mask) == -1) return -1;
  pid_t pid = vfork();
  if (pid == 0) {
    run(argument);
    error = errno;
    _exit(CANNOT_EXECUTE);
  }
  if (pid == -1) error = errno;
  /* The child is already exiting. This fails only if somebody else has reaped it. */
  else if (error != 0) (void)waitpid(pid, NULL, 0);
  /* This cannot fail, because the same call has just succeeded. */
  (void)set_signal_mask(saved_mask, NULL);
  return error == 0 ? pid : fail_with(error);
}

struct program {
  int socket;
  pid_t parent;
  /* The files to try, in order. */
  char **paths;
  char **arguments;
  char **variables;
};

/* Needs Linux 5.9. gVisor rejects a larger bound. */
static bool close_other_descriptors(void) {
  return syscall(SYS_close_range, STDERR_FILENO + 1, INT_MAX, 0) == 0;
}

static bool set_descriptors(int socket) {
  if (dup2(socket, STDIN_FILENO) == -1 || dup2(socket, STDOUT_FILENO) == -1) return false;
  /* Node.js has set close-on-exec on its own stderr. */
  return fcntl(STDERR_FILENO, F_SETFD, 0) == 0 && close_other_descriptors();
}

static bool reset_signals(void) {
  for (int signal = 1; signal < _NSIG; signal++) {
    if (signal == SIGKILL || signal == SIGSTOP) continue;
    if (syscall(SYS_rt_sigaction, signal, default_action, NULL, SIGNAL_SET_SIZE) == -1) return false;
  }
  return set_signal_mask(no_signals, NULL) == 0;
}

/* Runs in the child, and returns only on failure. */
static void execute_program(const void *argument) {
  const struct program *program = argument;
  if (setsid() == -1 || !set_descriptors(program->socket)) return;
  if (prctl(PR_SET_PDEATHSIG, (unsigned long)SIGKILL, 0UL, 0UL, 0UL) == -1) return;
  /* If the parent died before the prctl above, no signal will come. */
  errno = ESRCH;
  if (getppid() != program->parent || !reset_signals()) return;
  errno = ENOENT;
  for (char **path = program->paths; *path != NULL; path++) {
    (void)execve(*path, program->arguments, program->variables);
    /* Every execvp goes on after these errors. */
    if (errno != ENOENT && errno != ENOTDIR && errno != EACCES) return;
  }
}

/*
 * spawnOnSocket(fd, paths, arguments, variables): executes the first of the paths that works, with
 * `fd` as its stdin and stdout, and returns its pid. The lists are NUL-terminated strings.
 */
static napi_value spawn_on_socket(napi_env env, napi_callback_info info) {
  napi_value values[4];
  void *texts[3];
  size_t sizes[3];
  struct program program = { .parent = getpid() };
  CHECK(fd_arguments(env, info, 4, values, &program.socket));
  for (int i = 0; i < 3; i++) CHECK(napi_get_buffer_info(env, values[i + 1], &texts[i], &sizes[i]));
  program.paths = split_strings(texts[0], sizes[0]);
  program.arguments = split_strings(texts[1], sizes[1]);
  program.variables = split_strings(texts[2], sizes[2]);
  bool is_allocated = program.paths != NULL && program.arguments != NULL && program.variables != NULL;
  napi_value result = outcome(env, is_allocated ? run_in_child(execute_program, &program) : fail_with(ENOMEM));
  free(program.paths);
  free(program.arguments);
  free(program.variables);
  return result;
}

/* Runs in the child, and leaves ENOEXEC if the kernel has close_range. */
static void try_close_range(const void *unused) {
  (void)unused;
  if (close_other_descriptors()) errno = ENOEXEC;
}

/* probeSpawn(): -ENOEXEC if spawnOnSocket works here. */
static int probe_spawn(void) {
  pid_t pid = run_in_child(try_close_range, NULL);
  if (pid == -1) return -1;
  /* qemu and valgrind turn vfork into fork, so the child's error has not arrived. */
  while (waitpid(pid, NULL, 0) == -1 && errno == EINTR) continue;
  return fail_with(ENOTSUP);
}

#endif

const struct function spawn_calls[] = {
  { "spawnOnSocket", ONLY_LINUX(spawn_on_socket) },
  { "probeSpawn", .none = ONLY_LINUX(probe_spawn) },
  { NULL },
};
