/* System calls that open sockets, listen, accept, and query a listener's state. */

#include "calls.h"
#include "descriptor-flags.h"

#include <limits.h>
#include <stddef.h>
#include <string.h>

#include <netinet/in.h>
#include <netinet/tcp.h>

#ifdef __linux__
#include <linux/filter.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <unistd.h>

#ifndef SO_BINDTOIFINDEX
/* The headers may be older than the kernel. */
#define SO_BINDTOIFINDEX 62
#endif
#endif

/* A new socket, close-on-exec and non-blocking. */
static int open_socket(int domain, int type) {
#ifdef HAS_ATOMIC_FLAGS
  return socket(domain, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
#else
  return with_flags(socket(domain, type, 0));
#endif
}

/* socket(family): opens a stream socket. The family is 4, 6, or 1 for a Unix socket. */
static int new_socket(int family) {
  int domain = family == 4 ? AF_INET : family == 6 ? AF_INET6 : family == 1 ? AF_UNIX : -1;
  return domain == -1 ? fail_with(EAFNOSUPPORT) : open_socket(domain, SOCK_STREAM);
}

/* datagramSocket(): opens a Unix datagram socket. */
static int new_datagram_socket(void) {
  return open_socket(AF_UNIX, SOCK_DGRAM);
}

/* socketPair(): two connected Unix sockets, both close-on-exec and blocking. */
static napi_value socket_pair(napi_env env, napi_callback_info info) {
  (void)info;
  int ends[2];
#ifdef HAS_ATOMIC_FLAGS
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == -1) return outcome(env, -1);
#else
  if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == -1 || close_both_on_exec(ends) == -1) return outcome(env, -1);
#endif
  return list(env, (const int64_t[]){ ends[0], ends[1] }, 2);
}

/*
 * setLinger(fd, seconds): sets SO_LINGER. With 0, close resets the connection, which avoids
 * TIME_WAIT. A negative value restores the default, in which close never blocks.
 */
static int set_linger(int fd, int seconds) {
  struct linger linger = { .l_onoff = seconds >= 0, .l_linger = seconds >= 0 ? seconds : 0 };
  return setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
}

/*
 * accept(fd): returns the new descriptor, always close-on-exec and non-blocking. Some systems would
 * otherwise copy the listener's flags.
 */
static int accept_one(int fd) {
#ifdef HAS_ATOMIC_FLAGS
  return accept4(fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
#else
  return with_flags(accept(fd, NULL, NULL));
#endif
}

/* shutdownWrite(fd) */
static int shutdown_write(int fd) {
  return shutdown(fd, SHUT_WR);
}

/* shutdownRead(fd) */
static int shutdown_read(int fd) {
  return shutdown(fd, SHUT_RD);
}

/* peek(fd, buffer): a non-blocking read that does not consume the data. */
static ssize_t peek_bytes(int fd, void *data, size_t size) {
  return recv(fd, data, size, MSG_PEEK | MSG_DONTWAIT);
}

#ifdef __linux__
/*
 * Reads the first `length` bytes of a listener's TCP_INFO into `state`. Fails with EINVAL if the
 * socket is not listening.
 */
static int listener_info(int fd, struct tcp_info *state, socklen_t length) {
  memset(state, 0, length);
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, state, &length) == -1) return -1;
  return state->tcpi_state == TCP_LISTEN ? 0 : fail_with(EINVAL);
}

/* The kernel copies only as many bytes as requested, so stop after the field that is needed. */
#define UP_TO(field) (socklen_t)(offsetof(struct tcp_info, field) + sizeof(((struct tcp_info *)0)->field))

/*
 * queueDepth(fd): the number of connections in the backlog. -EINVAL if the TCP socket is not
 * listening.
 */
static int queue_depth(int fd) {
  struct tcp_info state;
  return listener_info(fd, &state, UP_TO(tcpi_unacked)) == -1 ? -1 : (int)state.tcpi_unacked;
}

/*
 * queueLimit(fd): the backlog's capacity, after the kernel has capped it. -EINVAL if the socket is
 * not listening.
 */
static int queue_limit(int fd) {
  struct tcp_info state;
  return listener_info(fd, &state, UP_TO(tcpi_sacked)) == -1 ? -1 : (int)state.tcpi_sacked;
}

/*
 * Drops the SYN of each new client. Recent kernels allow a filter on a TCP socket only with
 * CAP_NET_ADMIN.
 */
static int drop_syn(int fd) {
  enum { flags = 13, syn = 0x02, ack = 0x10 };
  struct sock_filter code[] = {
    BPF_STMT(BPF_LD | BPF_B | BPF_ABS, flags),
    BPF_STMT(BPF_ALU | BPF_AND | BPF_K, syn | ack),
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, syn, 0, 1),
    BPF_STMT(BPF_RET | BPF_K, 0),
    BPF_STMT(BPF_RET | BPF_K, 0xffffffff),
  };
  struct sock_fprog program = { .len = sizeof code / sizeof *code, .filter = code };
  return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program);
}

/*
 * Binds a listener to an interface that does not exist, which needs no privilege since Linux 5.7.
 * No SYN matches the listener any more, so new clients are refused. The backlog stays, and a
 * handshake that has begun completes: its request socket has its own copy of the interface index.
 */
static int bind_to_no_interface(int fd) {
  int index = INT_MAX;
  return setsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &index, sizeof index);
}

/*
 * refuseNew(fd): stops new clients from connecting to a TCP listener, but lets handshakes in
 * progress finish. The filter is preferred because it also admits clients that were sent a SYN
 * cookie: they have no request socket, so their ACK must still find the listener.
 */
static int refuse_new(int fd) {
  return drop_syn(fd) == 0 ? 0 : bind_to_no_interface(fd);
}

/*
 * Asks sock_diag whether a port (in network byte order) has connections in SYN_RECV. The kernel
 * scans all connections, which takes a few milliseconds if there are very many. Returns 1 or 0.
 */
static int any_half_open(int family, uint16_t port) {
  struct {
    struct nlmsghdr head;
    struct inet_diag_req_v2 query;
  } request = {
    .head = {
      .nlmsg_len = sizeof request,
      .nlmsg_type = SOCK_DIAG_BY_FAMILY,
      .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP,
    },
    .query = {
      .sdiag_family = (uint8_t)family,
      .sdiag_protocol = IPPROTO_TCP,
      .idiag_states = 1U << TCP_SYN_RECV,
      .id = { .idiag_sport = port },
    },
  };
  union {
    struct nlmsghdr head;
    char bytes[8192];
  } reply;
  int netlink = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  if (netlink == -1) return -1;
  ssize_t size = send(netlink, &request, sizeof request, 0);
  if (size != -1) {
    do size = recv(netlink, &reply, sizeof reply, 0);
    while (size == -1 && errno == EINTR);
  }
  int error = size == -1 ? errno : 0;
  close(netlink);
  if (error != 0) return fail_with(error);
  /* The first message decides: it is a connection, the end of the list, or an error. */
  if (reply.head.nlmsg_type == NLMSG_DONE) return 0;
  if (size < (ssize_t)NLMSG_LENGTH(sizeof(struct nlmsgerr))) return fail_with(EPROTO);
  if (reply.head.nlmsg_type != NLMSG_ERROR) return 1;
  return fail_with(-((struct nlmsgerr *)NLMSG_DATA(&reply.head))->error);
}

/* halfOpen(fd): 1 if a handshake is in progress on the port of this TCP listener, otherwise 0. */
static int half_open(int fd) {
  struct sockaddr_in6 address = { .sin6_family = AF_UNSPEC };
  socklen_t length = sizeof address;
  if (getsockname(fd, (struct sockaddr *)&address, &length) == -1) return -1;
  if (address.sin6_family != AF_INET && address.sin6_family != AF_INET6) return fail_with(EAFNOSUPPORT);
  /*
   * The port has the same offset in both families. An IPv6 listener's IPv4 clients are listed under
   * AF_INET6.
   */
  return any_half_open(address.sin6_family, address.sin6_port);
}
#endif

const struct function socket_calls[] = {
  { "socket", .one = new_socket },
  { "socketPair", socket_pair },
  { "datagramSocket", .none = new_datagram_socket },
  { "setLinger", .two = set_linger },
  { "listen", .two = listen },
  { "accept", .one = accept_one },
  { "shutdownWrite", .one = shutdown_write },
  { "shutdownRead", .one = shutdown_read },
  { "peek", .bytes = peek_bytes },
  { "queueDepth", .one = ONLY_LINUX(queue_depth) },
  { "queueLimit", .one = ONLY_LINUX(queue_limit) },
  { "refuseNew", .one = ONLY_LINUX(refuse_new) },
  { "halfOpen", .one = ONLY_LINUX(half_open) },
  { NULL },
};
