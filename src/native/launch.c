/*
 * The launcher, through which the parent starts every kid. It does the setup between fork and exec
 * that Node.js cannot do, and then execs the kid.
 *
 *   launch -p PARENT -k COUNT [-x] [-m UMASK] [-n] [-s] [-u UID -g GID -G GID,GID...]
 *     [-d DIRECTORY] [-r FILE]... -- PROGRAM [ARGUMENT...]
 *
 * The steps must run in this order:
 *
 *   -k COUNT      Keep descriptors 0 to COUNT-1 and close the rest, which the parent may have
 *                 inherited.
 *   -x            Descriptor COUNT is the program, which may have been unlinked (Linux). It is
 *                 closed on exec. See execute_fd for systems that cannot execute a descriptor.
 *   (always)      Restore the default action of signals 32 and 33 (Linux).
 *   -m UMASK      Set the umask, in octal.
 *   -u -g -G      Drop privileges. On Linux, first give up root's keyring, the capability
 *                 bounding set and OOM protection. Set the groups, which needs root, then the
 *                 user. Then verify that root cannot be regained.
 *   -d DIRECTORY  Change to the directory, as the kid's user.
 *   -r FILE       Check that the user can read a file, for a clearer error than the program's.
 *   -n            Set no_new_privs, so that setuid bits and file capabilities have no effect
 *                 (Linux).
 *   -p PARENT     Set SIGKILL as the parent death signal (Linux). This comes late, because a
 *                 change of user clears it. On every system, exit if PARENT has already died.
 *   :NAME=VALUE   Strip the colon that prefixes each of the program's variables. It keeps
 *                 variables such as LD_PRELOAD from affecting the launcher, which starts with
 *                 the parent's privileges.
 *   LISTEN_PID    Set it to this pid, which exec preserves. Only if LISTEN_FDS is set, as it is
 *                 for kids but not for the programs that they start.
 *   -s            Install the seccomp filter of filter.c, if supported (Linux). Needs -n.
 *   PROGRAM       Search PATH and execute it. With -x, it is the program's last known path.
 *
 * If a step fails, the launcher writes one line to stderr and exits with 126, or with 127 if the
 * program does not exist. It never ignores a failure.
 */

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "filter.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <unistd.h>

#ifdef __linux__
#include <linux/capability.h>
#include <linux/keyctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#endif

#if defined(__FreeBSD__) || defined(__NetBSD__) || defined(__OpenBSD__) || defined(__DragonFly__) || defined(__sun)
#define HAS_CLOSEFROM 1
#endif

extern char **environ;

#define CANNOT_LAUNCH 126
#define CANNOT_EXECUTE 127

/*
 * The largest uid or gid. The next value is -1, which means "no change" and would leave the kid as
 * root.
 */
#define MAX_ID 4294967294LL

/* The prefix by which the parent recognizes a startup error (src/protocol/kid-settings.ts). */
#define WHY_MARK "preforkd kid: "

static void print_error(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  fputs(WHY_MARK, stderr);
  vfprintf(stderr, format, arguments);
  fputc('\n', stderr);
  va_end(arguments);
}

static void fail(const char *what, const char *detail) {
  int error = errno;
  print_error("cannot %s%s: %s", what, detail, strerror(error));
  exit(CANNOT_LAUNCH);
}

static long long parse_number(const char *text, int base, long long max, const char *what) {
  char *end;
  errno = 0;
  long long value = strtoll(text, &end, base);
  if (errno != 0 || end == text || *end != '\0' || value < 0 || value > max) {
    print_error("cannot be launched: \"%s\" is not a valid %s", text, what);
    exit(CANNOT_LAUNCH);
  }
  return value;
}

/* ---- Descriptors ---- */

/* Closes the descriptors listed in /dev/fd. Returns false if that directory is missing. */
static bool close_listed(int first) {
  DIR *directory = opendir("/dev/fd");
  if (directory == NULL) return false;
  struct dirent *entry;
  while ((entry = readdir(directory)) != NULL) {
    char *end;
    long fd = strtol(entry->d_name, &end, 10);
    if (*end != '\0' || end == entry->d_name || fd < first || fd == dirfd(directory)) continue;
    /* EBADF is fine, and after EINTR or EIO the descriptor is closed anyway. */
    (void)close((int)fd);
  }
  (void)closedir(directory);
  return true;
}

static void close_from(int first) {
#ifdef HAS_CLOSEFROM
  closefrom(first);
#else
#if defined(__linux__) && defined(SYS_close_range)
  if (syscall(SYS_close_range, (unsigned int)first, ~0U, 0U) == 0) return;
  /* Linux before 5.9, or a sandbox that blocks close_range. */
#endif
  if (close_listed(first)) return;
  /*
   * Last resort: try every number. Capped, because a limit of millions would exceed the kid's
   * startup timeout.
   */
  long max = sysconf(_SC_OPEN_MAX);
  if (max < 0 || max > 65536) max = 65536;
  for (int fd = first; fd < max; fd++) (void)close(fd);
#endif
}

/* ---- Signals ---- */

/*
 * glibc reserves signals 32 and 33. Its posix_spawn leaves them ignored, which exec preserves, and
 * its sigaction refuses to change them.
 */
static void reset_reserved_signals(void) {
#ifdef __linux__
  /* The layout of the kernel's struct varies, but all zeros always means SIG_DFL. */
  const unsigned long default_action[8] = { 0 };
  for (int signal = 32; signal <= 33; signal++) {
    if (syscall(SYS_rt_sigaction, signal, default_action, NULL, (size_t)(_NSIG / 8)) == 0) continue;
    /* EINVAL: an emulator keeps the signal for itself. */
    if (errno != EINVAL) fail("reset its signals", "");
  }
#endif
}

/* ---- User and groups ---- */

/* Parses a comma-separated list of gids, and stores its length in `*count`. */
static gid_t *parse_groups(char *text, int *count) {
  size_t max = 1;
  for (const char *each = text; *each != '\0'; each++) max += *each == ',';
  gid_t *groups = calloc(max, sizeof *groups);
  if (groups == NULL) fail("allocate memory for the supplementary groups", "");
  *count = 0;
  for (char *each = strtok(text, ","); each != NULL; each = strtok(NULL, ",")) {
    groups[(*count)++] = (gid_t)parse_number(each, 10, MAX_ID, "group ID");
  }
  return groups;
}

/* Whether the real, effective and saved ids all match this user and group. */
static bool has_identity(uid_t user, gid_t group) {
#ifdef __linux__
  uid_t user_real, user_effective, user_saved;
  gid_t group_real, group_effective, group_saved;
  if (getresuid(&user_real, &user_effective, &user_saved) == -1) return false;
  if (getresgid(&group_real, &group_effective, &group_saved) == -1) return false;
  if (user_saved != user || group_saved != group) return false;
#else
  uid_t user_real = getuid(), user_effective = geteuid();
  gid_t group_real = getgid(), group_effective = getegid();
#endif
  return user_real == user && user_effective == user && group_real == group && group_effective == group;
}

/* Tries to regain root. Every call must fail. */
static bool can_regain_root(gid_t group) {
  if (setuid(0) == 0 || seteuid(0) == 0) return true;
  if (group != 0 && (setgid(0) == 0 || setegid(0) == 0)) return true;
  return setgroups(0, NULL) == 0;
}

#ifdef __linux__
/* Resets a negative oom_score_adj inherited from the parent. Only root can lower it again. */
static void reset_oom_score(void) {
  FILE *file = fopen("/proc/self/oom_score_adj", "r+");
  if (file == NULL) return; /* /proc is not mounted. */
  int score;
  bool is_protected = fscanf(file, "%d", &score) == 1 && score < 0;
  if (is_protected) {
    rewind(file);
    (void)fputs("0", file);
  }
  if (fclose(file) != 0 && is_protected) fail("drop the OOM killer protection of its parent", "");
}

/* Gives up the privileges that setuid does not drop. */
static void drop_root_extras(void) {
  reset_oom_score();
  /*
   * Join a new session keyring while still root, so that it counts against root's quota. Other
   * users may have only 200 keys.
   */
  if (syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, NULL) == -1) {
    /*
     * ENOSYS: the kernel has no keyrings. EPERM: a container blocks the call, and then blocks it
     * for the kid too. gVisor does that with EACCES.
     */
    if (errno != ENOSYS && errno != EPERM && errno != EACCES) fail("leave the keyring of root", "");
  }
  /*
   * Drop the capability bounding set, up to the last capability that the kernel knows. Root in a
   * container may not be allowed to, which is harmless because of -n.
   */
  for (unsigned long each = 0; prctl(PR_CAPBSET_DROP, each, 0UL, 0UL, 0UL) == 0;) each++;
}
#endif

static void drop_privileges(uid_t user, gid_t group, char *list) {
  int count;
  gid_t *groups = parse_groups(list, &count);
#ifdef __linux__
  drop_root_extras();
#endif
  if (setgroups((size_t)count, groups) == -1) fail("set the supplementary groups", "");
#ifdef __linux__
  if (setresgid(group, group, group) == -1) fail("set the group", "");
  if (setresuid(user, user, user) == -1) fail("set the user", "");
#else
  /* For root, these calls set the saved ids too. */
  if (setgid(group) == -1) fail("set the group", "");
  if (setuid(user) == -1) fail("set the user", "");
#endif
  free(groups);
  /* The supplementary groups need no check, because setgroups succeeded. */
  if (!has_identity(user, group) || can_regain_root(group)) {
    print_error("cannot drop root permanently: it can be regained; check the capabilities and securebits");
    exit(CANNOT_LAUNCH);
  }
#ifdef __linux__
  /* setuid leaves the inheritable capabilities, so clear them. */
  struct __user_cap_header_struct self = { _LINUX_CAPABILITY_VERSION_3, 0 };
  struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = { { 0 } };
  if (syscall(SYS_capset, &self, none) == -1) fail("drop its capabilities", "");
#endif
}

/* Checks only for EACCES. The program reports any other problem with the file. */
static void check_readable(const char *file) {
  if (access(file, R_OK) == 0 || errno != EACCES) return;
  long long user = geteuid();
  /* Resolve a /proc/self/fd path, which would mean nothing to the user. */
  char name[4096];
  ssize_t length = strncmp(file, "/proc/self/fd/", 14) == 0 ? readlink(file, name, sizeof name - 1) : -1;
  if (length >= 0) {
    name[length] = '\0';
    file = name;
  }
  print_error("user %lld cannot read %s; make the file and its directories accessible to that user", user, file);
  exit(CANNOT_LAUNCH);
}

/* ---- Environment ---- */

/*
 * Keeps only the variables with a colon prefix, because some tools inject their own into every
 * process. If none has the prefix, the parent is a release from November 2026, and all are kept.
 */
static void unprefix_environment(void) {
  char **kept = environ;
  for (char **each = environ; *each != NULL; each++) {
    if (**each == ':') *kept++ = *each + 1;
  }
  if (kept != environ) *kept = NULL;
}

/* ---- Exec ---- */

static bool is_same_file(int fd, const char *path) {
  struct stat opened, named;
  return fstat(fd, &opened) == 0 && stat(path, &named) == 0 && opened.st_dev == named.st_dev &&
         opened.st_ino == named.st_ino;
}

/*
 * Like execv, for a program given by its descriptor. execveat fails with ENOSYS under qemu, with
 * EPERM in some sandboxes, and with ENOENT for a program that binfmt_misc runs, because its
 * interpreter could not open a descriptor that is closed on exec. The fallback needs a path.
 */
static void execute_fd(int program, char **arguments) {
  if (fcntl(program, F_SETFD, FD_CLOEXEC) == -1) return;
#ifdef __linux__
  /* With AT_EMPTY_PATH, the descriptor alone identifies the file. */
  (void)syscall(SYS_execveat, program, "", arguments, environ, AT_EMPTY_PATH);
  if (errno != ENOSYS && errno != EPERM && errno != ENOENT) return;
#endif
  if (is_same_file(program, arguments[0])) (void)execv(arguments[0], arguments);
  /* A deploy has replaced the file. The descriptor must stay open for an interpreter. */
  char path[32];
  (void)snprintf(path, sizeof path, "/proc/self/fd/%d", program);
  if (fcntl(program, F_SETFD, 0) == 0) (void)execv(path, arguments);
}

/* ---- Main ---- */

int main(int argc, char **argv) {
  long long keep = -1, mask = -1, user = -1, group = -1, parent = -1;
  char *groups = NULL, *directory = NULL;
  bool no_new_privileges = false, use_seccomp = false, has_program_fd = false;
  int option, file_count = 0;
  /* There cannot be more files than arguments. */
  const char **files = calloc((size_t)argc + 1, sizeof *files);
  if (files == NULL) fail("allocate memory for its arguments", "");
  /*
   * The + makes glibc stop at the program's name, so that it does not parse the program's own
   * options.
   */
  while ((option = getopt(argc, argv, "+p:k:m:u:g:G:d:r:nsx")) != -1) {
    switch (option) {
      case 'p': parent = parse_number(optarg, 10, 2147483647, "process ID"); break;
      case 'k': keep = parse_number(optarg, 10, 2147483647, "descriptors"); break;
      case 'm': mask = parse_number(optarg, 8, 0777, "umask"); break;
      case 'u': user = parse_number(optarg, 10, MAX_ID, "user ID"); break;
      case 'g': group = parse_number(optarg, 10, MAX_ID, "group ID"); break;
      case 'G': groups = optarg; break;
      case 'd': directory = optarg; break;
      case 'r': files[file_count++] = optarg; break;
      case 'n': no_new_privileges = true; break;
      case 's': use_seccomp = true; break;
      case 'x': has_program_fd = true; break;
      default: return CANNOT_LAUNCH; /* getopt has already printed the error. */
    }
  }
  bool changes_user = user > 0 && group >= 0 && groups != NULL;
  if (optind >= argc || parent < 0 || keep < 3 || (!changes_user && (user >= 0 || group >= 0 || groups != NULL))) {
    print_error("cannot be launched: it requires -p, -k and a program, and -u (not 0), -g and -G together");
    return CANNOT_LAUNCH;
  }

  close_from((int)keep + has_program_fd);
  reset_reserved_signals();
  if (mask >= 0) (void)umask((mode_t)mask);
  if (changes_user) drop_privileges((uid_t)user, (gid_t)group, groups);
  if (directory != NULL && chdir(directory) == -1) fail("enter the directory ", directory);
  for (int file = 0; file < file_count; file++) check_readable(files[file]);
#ifdef __linux__
  if (no_new_privileges && prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL) == -1) fail("set no_new_privs", "");
  if (prctl(PR_SET_PDEATHSIG, (unsigned long)SIGKILL, 0UL, 0UL, 0UL) == -1) fail("set the parent death signal", "");
#else
  (void)no_new_privileges;
#endif
  /* If the parent died before the prctl above, no signal will come. */
  if (getppid() != (pid_t)parent) {
    print_error("cannot be launched: its parent %lld has exited", parent);
    return CANNOT_LAUNCH;
  }
  unprefix_environment();
  char self[24];
  (void)snprintf(self, sizeof self, "%ld", (long)getpid());
  if (getenv("LISTEN_FDS") != NULL && setenv("LISTEN_PID", self, 1) == -1) fail("set LISTEN_PID", "");
  if (use_seccomp && refuse_calls() == -1 && errno != ENOSYS) fail("install the system call filter for the option seccomp", "");

  if (has_program_fd) execute_fd((int)keep, argv + optind);
  else execvp(argv[optind], argv + optind);
  int error = errno;
  print_error("cannot execute %s: %s", argv[optind], strerror(error));
  return error == ENOENT ? CANNOT_EXECUTE : CANNOT_LAUNCH;
}
