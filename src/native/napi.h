/* Reads arguments and returns results through Node-API. The lab's addon uses it too. */

#pragma once

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include <node_api.h>

/* Returns from the function with a JavaScript exception if a Node-API call fails. */
#define CHECK(call)                            \
  do {                                         \
    if ((call) != napi_ok) return refuse(env); \
  } while (0)

/*
 * An exported function; at most one of the pointers is set. Most take integers and return one, or
 * -1 and errno. With no pointer set, the system lacks the call and the function returns -ENOTSUP.
 * Each table ends with a NULL name.
 */
struct function {
  const char *name;
  napi_callback call;
  int (*none)(void);
  int (*one)(int);
  int (*two)(int, int);
  int (*three)(int, int, int);
  /* Called from JavaScript as (fd, buffer) or (fd, buffer, length). */
  ssize_t (*bytes)(int, void *, size_t);
};

#ifdef __linux__
#define ONLY_LINUX(function) function
#else
#define ONLY_LINUX(function) NULL
#endif

/* Throws Node-API's error, unless an exception is already pending. */
static inline napi_value refuse(napi_env env) {
  const napi_extended_error_info *info = NULL;
  bool pending = false;
  const char *message = "Node-API refused a call";
  if (napi_get_last_error_info(env, &info) == napi_ok && info != NULL && info->error_message != NULL) {
    message = info->error_message;
  }
  /* If even this fails, the caller gets undefined. */
  if (napi_is_exception_pending(env, &pending) == napi_ok && !pending) {
    (void)napi_throw_type_error(env, NULL, message);
  }
  return NULL;
}

/* Missing arguments arrive as undefined, and then fail to convert. */
static inline napi_status arguments(napi_env env, napi_callback_info info, size_t count, napi_value *values) {
  size_t argc = count;
  return napi_get_cb_info(env, info, &argc, values, NULL, NULL);
}

/* Like `arguments`, and also converts the first one, which is a descriptor. */
static inline napi_status fd_arguments(napi_env env, napi_callback_info info, size_t count, napi_value *values, int *fd) {
  napi_status status = arguments(env, info, count, values);
  return status == napi_ok ? napi_get_value_int32(env, values[0], fd) : status;
}

static inline napi_value number(napi_env env, int64_t value) {
  napi_value result = NULL;
  CHECK(napi_create_int64(env, value, &result));
  return result;
}

/* Returns the result of a system call, or the negated errno if it was -1. */
static inline napi_value outcome(napi_env env, int64_t result) {
  return number(env, result == -1 ? -(int64_t)errno : result);
}

/* Fails like a system call: sets errno and returns -1. */
static inline int fail_with(int error) {
  errno = error;
  return -1;
}

/* Returns the numbers as a JavaScript array. */
static inline napi_value list(napi_env env, const int64_t *values, uint32_t count) {
  napi_value result;
  CHECK(napi_create_array_with_length(env, count, &result));
  for (uint32_t i = 0; i < count; i++) CHECK(napi_set_element(env, result, i, number(env, values[i])));
  return result;
}

/* Calls a table function that takes and returns integers. */
static inline napi_value with_numbers(napi_env env, napi_callback_info info) {
  napi_value values[3];
  size_t argc = 3;
  void *data;
  int args[3];
  CHECK(napi_get_cb_info(env, info, &argc, values, NULL, &data));
  const struct function *function = data;
  size_t count = function->three != NULL ? 3 : function->two != NULL ? 2 : function->one != NULL;
  for (size_t i = 0; i < count; i++) CHECK(napi_get_value_int32(env, values[i], &args[i]));
  if (count == 3) return outcome(env, function->three(args[0], args[1], args[2]));
  if (count == 2) return outcome(env, function->two(args[0], args[1]));
  if (count == 1) return outcome(env, function->one(args[0]));
  return function->none == NULL ? number(env, -ENOTSUP) : outcome(env, function->none());
}

/* Calls a table function that takes a buffer. */
static inline napi_value with_buffer(napi_env env, napi_callback_info info) {
  napi_value values[3];
  size_t argc = 3, size;
  void *function, *data;
  int fd;
  uint32_t length = UINT32_MAX;
  CHECK(napi_get_cb_info(env, info, &argc, values, NULL, &function));
  CHECK(napi_get_value_int32(env, values[0], &fd));
  CHECK(napi_get_buffer_info(env, values[1], &data, &size));
  if (argc > 2) CHECK(napi_get_value_uint32(env, values[2], &length));
  return outcome(env, ((const struct function *)function)->bytes(fd, data, length < size ? length : size));
}

/* Adds the functions of a table to the addon's exports. */
static inline napi_status add_functions(napi_env env, napi_value exports, const struct function *table) {
  napi_status status = napi_ok;
  for (; table->name != NULL && status == napi_ok; table++) {
    napi_value value;
    napi_callback call = table->call != NULL ? table->call : table->bytes != NULL ? with_buffer : with_numbers;
    status = napi_create_function(env, table->name, NAPI_AUTO_LENGTH, call, (void *)table, &value);
    if (status == napi_ok) status = napi_set_named_property(env, exports, table->name, value);
  }
  return status;
}
