/*
 * Lets the parent, and no other process, open a kid's inspector. This is preforkd's only native
 * signal handler.
 */

#include "calls.h"

#include <signal.h>
#include <unistd.h>

#ifdef __linux__
/* Node's own SIGUSR1 handler, which posts a semaphore that one of its threads waits on. */
static void (*open_inspector)(int, siginfo_t *, void *);
/* The parent of preforkd. For a worker of node:cluster it is the grandparent. */
static pid_t parent;

/*
 * Other processes of this user may send the signal too. The kernel says who did, and only kill()
 * may claim SI_USER. The call is safe in a handler.
 */
static void on_inspector_signal(int signal, siginfo_t *info, void *context) {
  (void)signal;
  int saved_errno = errno;
  if (info->si_code == SI_USER && info->si_pid == parent) open_inspector(SIGUSR1, info, context);
  errno = saved_errno;
}

/*
 * inspectAt(signal, sender): from now on this signal opens the inspector of Node.js, if the process
 * `sender` has sent it. Call it before anybody listens for SIGUSR1. -ENOENT if Node.js would not
 * open it at SIGUSR1.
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
