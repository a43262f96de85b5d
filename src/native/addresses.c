/* System calls that take or return a socket address, or identify a socket's peer. */

#include "calls.h"

#include <stddef.h>
#include <string.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

/* A socket address of any family. The port has the same offset in IPv4 and IPv6. */
union address {
  struct sockaddr any;
  struct sockaddr_in in4;
  struct sockaddr_in6 in6;
  struct sockaddr_un un;
  struct sockaddr_storage storage;
};

/*
 * Calls bind or connect with (fd, host, port). Returns -EINVAL unless host is a numeric IPv4 or
 * IPv6 address without a scope.
 */
static napi_value with_address(napi_env env, napi_callback_info info, int (*call)(int, const struct sockaddr *, socklen_t)) {
  napi_value values[3];
  int fd, port;
  char host[INET6_ADDRSTRLEN + 1];
  union address target;
  CHECK(fd_arguments(env, info, 3, values, &fd));
  CHECK(napi_get_value_string_latin1(env, values[1], host, sizeof host, NULL));
  CHECK(napi_get_value_int32(env, values[2], &port));
  memset(&target, 0, sizeof target);
  bool is_in4 = inet_pton(AF_INET, host, &target.in4.sin_addr) == 1;
  if (!is_in4 && inet_pton(AF_INET6, host, &target.in6.sin6_addr) != 1) return number(env, -EINVAL);
  target.any.sa_family = is_in4 ? AF_INET : AF_INET6;
  target.in4.sin_port = htons((uint16_t)port);
  return outcome(env, call(fd, &target.any, is_in4 ? sizeof target.in4 : sizeof target.in6));
}

/* bindTcp(fd, host, port) */
static napi_value bind_tcp(napi_env env, napi_callback_info info) {
  return with_address(env, info, bind);
}

/* connectTcp(fd, host, port): usually -EINPROGRESS, because the descriptor is non-blocking. */
static napi_value connect_tcp(napi_env env, napi_callback_info info) {
  return with_address(env, info, connect);
}

/*
 * disconnect(fd): connects to AF_UNSPEC, which stops a listening or connected TCP socket. It keeps
 * its port and may listen again.
 */
static int disconnect(int fd) {
  struct sockaddr unspecified = { .sa_family = AF_UNSPEC };
  return connect(fd, &unspecified, sizeof unspecified);
}

/*
 * Builds a sockaddr_un from a path. Sets `length` to the size of the address, or to 0 if the path
 * and its NUL do not fit. A path that starts with NUL is a Linux abstract name and has no
 * terminator.
 */
static napi_status unix_address(napi_env env, napi_value path, struct sockaddr_un *un, socklen_t *length) {
  size_t size;
  *length = 0;
  memset(un, 0, sizeof *un);
  un->sun_family = AF_UNIX;
  napi_status status = napi_get_value_string_utf8(env, path, NULL, 0, &size);
  if (status != napi_ok || size >= sizeof un->sun_path) return status;
  status = napi_get_value_string_utf8(env, path, un->sun_path, sizeof un->sun_path, NULL);
  bool is_abstract = size > 0 && un->sun_path[0] == '\0';
  *length = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size + !is_abstract);
  return status;
}

/*
 * sendTo(fd, path, buffer): sends one datagram and returns the bytes sent. -EAGAIN if the
 * receiver's queue is full.
 */
static napi_value send_to(napi_env env, napi_callback_info info) {
  napi_value values[3];
  int fd;
  size_t size;
  void *data;
  struct sockaddr_un un;
  socklen_t length;
  CHECK(fd_arguments(env, info, 3, values, &fd));
  CHECK(unix_address(env, values[1], &un, &length));
  CHECK(napi_get_buffer_info(env, values[2], &data, &size));
  if (length == 0) return number(env, -ENAMETOOLONG);
  return outcome(env, sendto(fd, data, size, 0, (struct sockaddr *)&un, length));
}

/* Calls bind or connect with (fd, path) of a Unix socket. */
static napi_value with_path(napi_env env, napi_callback_info info, int (*call)(int, const struct sockaddr *, socklen_t)) {
  napi_value values[2];
  int fd;
  struct sockaddr_un un;
  socklen_t length;
  CHECK(fd_arguments(env, info, 2, values, &fd));
  CHECK(unix_address(env, values[1], &un, &length));
  if (length == 0) return number(env, -ENAMETOOLONG);
  return outcome(env, call(fd, (struct sockaddr *)&un, length));
}

/* bindUnix(fd, path) */
static napi_value bind_unix(napi_env env, napi_callback_info info) {
  return with_path(env, info, bind);
}

/* connectUnix(fd, path) */
static napi_value connect_unix(napi_env env, napi_callback_info info) {
  return with_path(env, info, connect);
}

static napi_value name_object(napi_env env, const char *family, const char *host, int port, const char *path, size_t path_length) {
  napi_value result, value;
  CHECK(napi_create_object(env, &result));
  CHECK(napi_create_string_latin1(env, family, NAPI_AUTO_LENGTH, &value));
  CHECK(napi_set_named_property(env, result, "family", value));
  CHECK(napi_create_string_latin1(env, host, NAPI_AUTO_LENGTH, &value));
  CHECK(napi_set_named_property(env, result, "host", value));
  CHECK(napi_create_int32(env, port, &value));
  CHECK(napi_set_named_property(env, result, "port", value));
  CHECK(napi_create_string_utf8(env, path, path_length, &value));
  CHECK(napi_set_named_property(env, result, "path", value));
  return result;
}

/* Returns { family, host, port, path } of a socket's own address or of its peer's. */
static napi_value socket_name(napi_env env, napi_callback_info info, int (*get_name)(int, struct sockaddr *, socklen_t *)) {
  napi_value values[1];
  int fd;
  char host[INET6_ADDRSTRLEN] = "";
  union address name;
  socklen_t length = sizeof name;
  CHECK(fd_arguments(env, info, 1, values, &fd));
  memset(&name, 0, sizeof name);
  if (get_name(fd, &name.any, &length) == -1) return outcome(env, -1);

  bool is_in4 = name.any.sa_family == AF_INET;
  if (is_in4 || name.any.sa_family == AF_INET6) {
    const void *bytes = is_in4 ? (void *)&name.in4.sin_addr : (void *)&name.in6.sin6_addr;
    if (inet_ntop(name.any.sa_family, bytes, host, sizeof host) == NULL) return outcome(env, -1);
    return name_object(env, is_in4 ? "tcp4" : "tcp6", host, ntohs(name.in4.sin_port), "", 0);
  }
  if (name.any.sa_family == AF_UNIX) {
    /* An unnamed socket has no path. Linux counts the trailing NUL; other systems may not. */
    size_t start = offsetof(struct sockaddr_un, sun_path);
    size_t path_length = length > start ? length - start : 0;
    if (path_length > sizeof name.un.sun_path) path_length = sizeof name.un.sun_path;
#ifdef __APPLE__
    /* macOS pads the name of an unnamed socket with NULs. */
    bool is_abstract = false;
#else
    bool is_abstract = name.un.sun_path[0] == '\0';
#endif
    /* A path is NUL-terminated, but a Linux abstract name is not. */
    if (!is_abstract) path_length = strnlen(name.un.sun_path, path_length);
    return name_object(env, "unix", "", 0, name.un.sun_path, path_length);
  }
  return number(env, -EAFNOSUPPORT);
}

/* getSocketName(fd) */
static napi_value get_socket_name(napi_env env, napi_callback_info info) {
  return socket_name(env, info, getsockname);
}

/* getPeerName(fd) */
static napi_value get_peer_name(napi_env env, napi_callback_info info) {
  return socket_name(env, info, getpeername);
}

/*
 * getPeerCredentials(fd): [pid, uid, gid] of a Unix socket's peer at connect time. The pid is 0 if
 * the system does not record it. -ENOTSUP if there is no such call.
 */
static napi_value get_peer_credentials(napi_env env, napi_callback_info info) {
  napi_value values[1];
  int fd;
  CHECK(fd_arguments(env, info, 1, values, &fd));
#if defined(__linux__)
  struct ucred peer;
  socklen_t length = sizeof peer;
  if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &length) == -1) return outcome(env, -1);
  return list(env, (const int64_t[]){ peer.pid, peer.uid, peer.gid }, 3);
#elif defined(__APPLE__) || defined(__FreeBSD__) || defined(__NetBSD__) || defined(__OpenBSD__) || defined(__DragonFly__)
  uid_t user;
  gid_t group;
  if (getpeereid(fd, &user, &group) == -1) return outcome(env, -1);
  return list(env, (const int64_t[]){ 0, user, group }, 3);
#else
  return number(env, -ENOTSUP);
#endif
}

const struct function address_calls[] = {
  { "bindTcp", bind_tcp },
  { "connectTcp", connect_tcp },
  { "disconnect", .one = disconnect },
  { "sendTo", send_to },
  { "bindUnix", bind_unix },
  { "connectUnix", connect_unix },
  { "getSocketName", get_socket_name },
  { "getPeerName", get_peer_name },
  { "getPeerCredentials", get_peer_credentials },
  { NULL },
};
