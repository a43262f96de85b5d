/*
 * A seccomp filter for system calls that no kid needs, but that a compromised kid could use against
 * the parent, the shared listeners, or the terminal and keyrings of the user who started the
 * server.
 *
 * A denied call fails with an ordinary errno, so that a legitimate program can continue without it.
 * Everything else is allowed: this is not a sandbox. Since Linux 5.11, calls that are always
 * allowed skip the filter.
 */

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "filter.h"

#include <errno.h>

#if defined(__linux__) && defined(__x86_64__)
#define NATIVE_ARCH AUDIT_ARCH_X86_64
#elif defined(__linux__) && defined(__AARCH64EL__)
#define NATIVE_ARCH AUDIT_ARCH_AARCH64
#endif

#ifndef NATIVE_ARCH

int refuse_calls(void) {
  errno = ENOSYS;
  return -1;
}

#else

#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/ptrace.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* ---- Denied calls ---- */

/* These numbers are the same on every architecture, and older headers lack them. */
#define CALL_IO_URING_SETUP 425
#define CALL_CLONE3 435

/* Socket options that older headers lack. */
#define OPTION_BINDTOIFINDEX 62
#define OPTION_IPV6_MINHOPCOUNT 73
#define OPTION_TCP_MD5SIG_EXT 32
#define OPTION_TCP_AO_ADD_KEY 38
#define OPTION_TCP_AO_INFO 40

/* Matches if `argument & mask` equals `value`. A mask of 0 always matches. */
struct condition {
  int argument;
  uint32_t mask, value;
};

/* Used instead of an errno: kills the process with SIGSYS. */
#define KILL -1

/* A call fails with `error` if both conditions match. The first matching rule wins. */
struct rule {
  int call, error;
  struct condition conditions[2];
};

/* The kernel reads these arguments as 32 bits, so the filter must ignore the upper half. */
#define ALL_BITS UINT32_MAX
#define ALWAYS { { 0, 0, 0 } }
#define COMMAND(command) { { 1, ALL_BITS, command } }
#define OPTION(level, name) { { 1, ALL_BITS, level }, { 2, ALL_BITS, name } }

static const struct rule rules[] = {
  /*
   * A kid that makes the parent its tracer can stop in a way that looks like an exit but cannot be
   * reaped. Only a compromised kid would try that.
   */
  { SYS_ptrace, KILL, { { 0, ALL_BITS, PTRACE_TRACEME } } },
  { SYS_ptrace, EPERM, ALWAYS },
  /*
   * With CLONE_PARENT, the new process would be a child of the parent, which would have to reap it.
   */
  { SYS_clone, EPERM, { { 0, CLONE_PARENT, CLONE_PARENT } } },
  /*
   * clone3 passes its flags in memory, which seccomp cannot inspect. libc falls back to clone, but
   * only after ENOSYS.
   */
  { CALL_CLONE3, ENOSYS, ALWAYS },
  /*
   * io_uring operations bypass seccomp. The kernel returns the same error when io_uring is
   * disabled.
   */
  { CALL_IO_URING_SETUP, EPERM, ALWAYS },
  /* These inject input into a terminal. */
  { SYS_ioctl, EPERM, COMMAND(TIOCSTI) },
  { SYS_ioctl, EPERM, COMMAND(TIOCLINUX) },
  { SYS_keyctl, EPERM, ALWAYS },
  { SYS_add_key, EPERM, ALWAYS },
  { SYS_request_key, EPERM, ALWAYS },
  /*
   * On a listener, these options reject clients before any process sees them, and the parent does
   * not repair them.
   */
  { SYS_setsockopt, EPERM, OPTION(SOL_SOCKET, SO_BINDTODEVICE) },
  { SYS_setsockopt, EPERM, OPTION(SOL_SOCKET, OPTION_BINDTOIFINDEX) },
  { SYS_setsockopt, EPERM, OPTION(SOL_SOCKET, SO_ATTACH_FILTER) },
  { SYS_setsockopt, EPERM, OPTION(SOL_SOCKET, SO_ATTACH_BPF) },
  { SYS_setsockopt, EPERM, OPTION(SOL_SOCKET, SO_LOCK_FILTER) },
  { SYS_setsockopt, EPERM, OPTION(SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF) },
  { SYS_setsockopt, EPERM, OPTION(SOL_SOCKET, SO_ATTACH_REUSEPORT_EBPF) },
  { SYS_setsockopt, EPERM, OPTION(IPPROTO_IP, IP_MINTTL) },
  { SYS_setsockopt, EPERM, OPTION(IPPROTO_IPV6, OPTION_IPV6_MINHOPCOUNT) },
  { SYS_setsockopt, EPERM, OPTION(IPPROTO_TCP, TCP_MD5SIG) },
  { SYS_setsockopt, EPERM, OPTION(IPPROTO_TCP, OPTION_TCP_MD5SIG_EXT) },
  { SYS_setsockopt, EPERM, OPTION(IPPROTO_TCP, OPTION_TCP_AO_ADD_KEY) },
  { SYS_setsockopt, EPERM, OPTION(IPPROTO_TCP, OPTION_TCP_AO_INFO) },
};

#define RULE_COUNT (sizeof rules / sizeof *rules)

/* ---- The BPF program ---- */

enum {
  LOAD = BPF_LD | BPF_W | BPF_ABS,
  AND = BPF_ALU | BPF_AND | BPF_K,
  IF_EQUAL = BPF_JMP | BPF_JEQ | BPF_K,
  IF_AT_LEAST = BPF_JMP | BPF_JGE | BPF_K,
  RETURN = BPF_RET | BPF_K,
};

/*
 * Per rule: up to three statements for each condition, two for the call number and one for the
 * result.
 */
#define MAX_STATEMENTS (RULE_COUNT * 9 + 8)

/* Appends a rule at `at`, and returns the new end. */
static struct sock_filter *add_rule(struct sock_filter *at, const struct rule *rule) {
  struct sock_filter *first = at;
  *at++ = (struct sock_filter){ LOAD, 0, 0, offsetof(struct seccomp_data, nr) };
  *at++ = (struct sock_filter){ IF_EQUAL, 0, 0, (uint32_t)rule->call };
  for (const struct condition *each = rule->conditions; each < rule->conditions + 2; each++) {
    if (each->mask == 0) continue;
    /* Both architectures are little-endian, so the lower half comes first. */
    uint32_t argument = (uint32_t)(offsetof(struct seccomp_data, args) + sizeof(uint64_t) * (size_t)each->argument);
    *at++ = (struct sock_filter){ LOAD, 0, 0, argument };
    *at++ = (struct sock_filter){ AND, 0, 0, each->mask };
    *at++ = (struct sock_filter){ IF_EQUAL, 0, 0, each->value };
  }
  uint32_t result = rule->error == KILL ? SECCOMP_RET_KILL_PROCESS : SECCOMP_RET_ERRNO | (uint32_t)rule->error;
  *at++ = (struct sock_filter){ RETURN, 0, 0, result };
  /* A failed comparison jumps to the next rule. */
  for (struct sock_filter *each = first; each < at; each++) {
    if (each->code == IF_EQUAL) each->jf = (uint8_t)(at - each - 1);
  }
  return at;
}

int refuse_calls(void) {
  struct sock_filter statements[MAX_STATEMENTS], *at = statements;
  /* 32-bit system calls have different numbers, so deny them all. */
  *at++ = (struct sock_filter){ LOAD, 0, 0, offsetof(struct seccomp_data, arch) };
  *at++ = (struct sock_filter){ IF_EQUAL, 1, 0, NATIVE_ARCH };
  *at++ = (struct sock_filter){ RETURN, 0, 0, SECCOMP_RET_ERRNO | ENOSYS };
#ifdef __x86_64__
  /* The x32 ABI reports the same architecture, but uses call numbers from this value up. */
  *at++ = (struct sock_filter){ LOAD, 0, 0, offsetof(struct seccomp_data, nr) };
  *at++ = (struct sock_filter){ IF_AT_LEAST, 0, 1, 0x40000000U };
  *at++ = (struct sock_filter){ RETURN, 0, 0, SECCOMP_RET_ERRNO | ENOSYS };
#endif
  for (const struct rule *rule = rules; rule < rules + RULE_COUNT; rule++) at = add_rule(at, rule);
  *at++ = (struct sock_filter){ RETURN, 0, 0, SECCOMP_RET_ALLOW };

  struct sock_fprog program = { (uint16_t)(at - statements), statements };
  /*
   * Without SPEC_ALLOW, Linux before 5.16 also enables the slow mitigation for Spectre variant 4.
   * But use prctl if a filter is already installed: systemd's @system-service may kill a process
   * that calls seccomp(2).
   */
  if (prctl(PR_GET_SECCOMP, 0UL, 0UL, 0UL, 0UL) == 0 &&
      syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW, &program) == 0) return 0;
  if (prctl(PR_SET_SECCOMP, (unsigned long)SECCOMP_MODE_FILTER, &program, 0UL, 0UL) == 0) return 0;
  /* The kernel was built without seccomp filters. */
  if (errno == EINVAL) errno = ENOSYS;
  return -1;
}

#endif
