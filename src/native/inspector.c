/* Lets the parent, and no other process, open a kid's inspector. */

#include "calls.h"

#include <signal.h>
#include <unistd.h>

#ifdef __linux__
/* Node's own SIGUSR1 handler, which posts a semaphore that one of its threads waits on. */
static void (*open_inspector)(int, siginfo_t *, void *);
/* The pid of preforkd's parent process. For a node:cluster worker, that is its grandparent. */
static pid_t parent;

/*
 * Other processes of this user may send the signal too, so check si_pid. Only kill() can set
 * SI_USER, so it cannot be forged. Node's handler is async-signal-safe.
 */
static void on_inspector_signal(int signal, siginfo_t *info, void *context) {
  (void)signal;
  int saved_errno = errno;
  if (info->si_code == SI_USER && info->si_pid == parent) open_inspector(SIGUSR1, info, context);
  errno = saved_errno;
}

/*
 * inspectAt(signal, sender): makes this signal open the Node.js inspector if it comes from the pid
 * `sender`. Call it before adding a SIGUSR1 listener. -ENOENT if Node.js has no SIGUSR1 handler.
 */
static int inspect_at(int signal, int sender) {
  struct sigaction action;
  if (sigaction(SIGUSR1, NULL, &action) != 0) return -1;
  if (action.sa_handler == SIG_DFL || action.sa_handler == SIG_IGN) return fail_with(ENOENT);
  parent = sender;
  open_inspector = action.sa_sigaction;
  action.sa_sigaction = on_inspector_signal;
  action.sa_flags = SA_SIGINFO | SA_RESTART;
  return sigaction(signal, &action, NULL);
}
#endif

/* ignoreSignal(signal): sets SIG_IGN. */
static int ignore_signal(int signal) {
  struct sigaction action = { .sa_handler = SIG_IGN };
  return sigaction(signal, &action, NULL);
}

const struct function inspector_calls[] = {
  { "inspectAt", .two = ONLY_LINUX(inspect_at) },
  { "ignoreSignal", .one = ignore_signal },
  { NULL },
};
