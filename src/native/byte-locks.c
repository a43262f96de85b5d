/* Locks on single bytes of a file. They belong to the process, and end with it. */

#include "calls.h"

#include <fcntl.h>
#include <unistd.h>

_Static_assert(sizeof(off_t) == sizeof(int64_t), "offsets need 64 bits");

/*
 * setByteLock(fd, offset, isLocked): takes or releases a write lock, without waiting. The offset is
 * a BigInt, and may lie beyond the end of the file. -EAGAIN or -EACCES if another process has it.
 */
static napi_value set_byte_lock(napi_env env, napi_callback_info info) {
  napi_value values[3];
  int fd;
  int64_t offset;
  bool is_lossless, is_locked;
  CHECK(fd_arguments(env, info, 3, values, &fd));
  CHECK(napi_get_value_bigint_int64(env, values[1], &offset, &is_lossless));
  CHECK(napi_get_value_bool(env, values[2], &is_locked));
  if (!is_lossless) return number(env, -EOVERFLOW);
  struct flock byte = { .l_type = is_locked ? F_WRLCK : F_UNLCK, .l_whence = SEEK_SET, .l_start = offset, .l_len = 1 };
  return outcome(env, fcntl(fd, F_SETLK, &byte));
}

const struct function byte_lock_calls[] = {
  { "setByteLock", set_byte_lock },
  { NULL },
};
