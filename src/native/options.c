/* getsockopt and setsockopt, with options given by name. */

#include "calls.h"

#include <string.h>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#if defined(__linux__) && !defined(SO_PASSRIGHTS)
/* The headers may be older than the kernel. */
#define SO_PASSRIGHTS 83
#endif

#if defined(__linux__) && !defined(SO_BUF_LOCK)
#define SO_BUF_LOCK 72
#endif

#define OPTION(level, name) { #name, level, name }

static const struct option {
  const char *name;
  int level;
  int option;
} options[] = {
  OPTION(SOL_SOCKET, SO_TYPE),
  OPTION(SOL_SOCKET, SO_ACCEPTCONN),
  OPTION(SOL_SOCKET, SO_REUSEADDR),
#ifdef SO_REUSEPORT
  OPTION(SOL_SOCKET, SO_REUSEPORT),
#endif
#ifdef SO_DOMAIN
  OPTION(SOL_SOCKET, SO_DOMAIN),
#endif
#ifdef SO_MEMINFO
  OPTION(SOL_SOCKET, SO_MEMINFO),
#endif
  OPTION(SOL_SOCKET, SO_LINGER),
  OPTION(SOL_SOCKET, SO_KEEPALIVE),
#if defined(TCP_KEEPIDLE)
  OPTION(IPPROTO_TCP, TCP_KEEPIDLE),
#elif defined(TCP_KEEPALIVE)
  /* The name on macOS. */
  { "TCP_KEEPIDLE", IPPROTO_TCP, TCP_KEEPALIVE },
#endif
#if defined(TCP_KEEPINTVL) && defined(TCP_KEEPCNT)
  OPTION(IPPROTO_TCP, TCP_KEEPINTVL),
  OPTION(IPPROTO_TCP, TCP_KEEPCNT),
#endif
  OPTION(IPPROTO_IPV6, IPV6_V6ONLY),
#ifdef __linux__
  OPTION(SOL_SOCKET, SO_ATTACH_FILTER),
  OPTION(SOL_SOCKET, SO_PASSRIGHTS),
  OPTION(SOL_SOCKET, SO_SNDBUF),
  OPTION(SOL_SOCKET, SO_BUF_LOCK),
  OPTION(IPPROTO_TCP, TCP_DEFER_ACCEPT),
  OPTION(IPPROTO_TCP, TCP_INFO),
#endif
};

/* Looks up an option by name. Sets `*found` to NULL if this system lacks it. */
static napi_status find_option(napi_env env, napi_value value, const struct option **found) {
  char name[32];
  napi_status status = napi_get_value_string_latin1(env, value, name, sizeof name, NULL);
  *found = NULL;
  for (size_t i = 0; status == napi_ok && i < sizeof options / sizeof options[0]; i++) {
    if (strcmp(name, options[i].name) == 0) *found = &options[i];
  }
  return status;
}

/* setOption(fd, name, value): sets an integer option. -ENOPROTOOPT if this system lacks it. */
static napi_value set_option(napi_env env, napi_callback_info info) {
  napi_value values[3];
  int fd, value;
  const struct option *found;
  CHECK(fd_arguments(env, info, 3, values, &fd));
  CHECK(find_option(env, values[1], &found));
  CHECK(napi_get_value_int32(env, values[2], &value));
  if (found == NULL) return number(env, -ENOPROTOOPT);
  return outcome(env, setsockopt(fd, found->level, found->option, &value, sizeof value));
}

/* getOption(fd, name): returns an integer option. -ENOPROTOOPT if this system lacks it. */
static napi_value get_option(napi_env env, napi_callback_info info) {
  napi_value values[2];
  int fd, value = 0;
  socklen_t length = sizeof value;
  const struct option *found;
  CHECK(fd_arguments(env, info, 2, values, &fd));
  CHECK(find_option(env, values[1], &found));
  if (found == NULL) return number(env, -ENOPROTOOPT);
  return outcome(env, getsockopt(fd, found->level, found->option, &value, &length) == -1 ? -1 : value);
}

/* readOption(fd, name, buffer): copies an option's value into the buffer, and returns its size. */
static napi_value read_option(napi_env env, napi_callback_info info) {
  napi_value values[3];
  int fd;
  void *data;
  size_t size;
  const struct option *found;
  CHECK(fd_arguments(env, info, 3, values, &fd));
  CHECK(find_option(env, values[1], &found));
  CHECK(napi_get_buffer_info(env, values[2], &data, &size));
  if (found == NULL) return number(env, -ENOPROTOOPT);
  socklen_t length = (socklen_t)size;
  return outcome(env, getsockopt(fd, found->level, found->option, data, &length) == -1 ? -1 : (int64_t)length);
}

const struct function option_calls[] = {
  { "setOption", set_option },
  { "getOption", get_option },
  { "readOption", read_option },
  { NULL },
};
