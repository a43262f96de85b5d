/*
 * Watches a descriptor for readability with uv_poll_t. Unlike most of the addon it keeps state
 * between calls, so read the lifetime rules below before changing it.
 */

#include "callback.h"
#include "calls.h"

#include <stdlib.h>

#include <uv.h>

/*
 * A uv_poll_t and its callback. JavaScript holds a pointer to it, and must not use that after
 * watchClose(). If the environment ends first (process.exit, or the end of a worker thread), the
 * async cleanup hook closes the watch and delays teardown until that is done. The struct is freed
 * in a later event loop turn, so a watch may be closed inside its own callback.
 */
struct watch {
  uv_poll_t poll;
  struct callback callback;
  napi_async_cleanup_hook_handle hook;
};

static void watch_on_close(uv_handle_t *handle) {
  struct watch *watch = handle->data;
  /* This also resumes a pending teardown. It fails only if there is no hook to remove. */
  if (watch->hook != NULL) (void)napi_remove_async_cleanup_hook(watch->hook);
  free(watch);
}

/* Closes a watch, after which no callback runs. */
static void watch_release(struct watch *watch) {
  callback_close(&watch->callback);
  uv_close((uv_handle_t *)&watch->poll, watch_on_close);
}

static void watch_on_teardown(napi_async_cleanup_hook_handle hook, void *data) {
  (void)hook;
  struct watch *watch = data;
  /* If the watch is already closing, its close callback will remove the hook. */
  if (!uv_is_closing((uv_handle_t *)&watch->poll)) watch_release(watch);
}

/* Calls callback(status, events). */
static void watch_on_poll(uv_poll_t *poll, int status, int events) {
  struct watch *watch = poll->data;
  note_event_loop_busy(poll->loop);
  callback_call(&watch->callback, 2, (int[]){ status, events });
}

/*
 * watchOpen(fd, callback): creates a stopped watch. libuv makes the descriptor non-blocking.
 * -EEXIST if libuv is already polling it.
 */
static napi_value watch_open(napi_env env, napi_callback_info info) {
  napi_value values[2], handle;
  int fd;
  uv_loop_t *loop;
  CHECK(fd_arguments(env, info, 2, values, &fd));
  CHECK(napi_get_uv_event_loop(env, &loop));

  struct watch *watch = calloc(1, sizeof *watch);
  if (watch == NULL) return number(env, -ENOMEM);
  int result = uv_poll_init(loop, &watch->poll, fd);
  if (result != 0) {
    free(watch);
    return number(env, result);
  }
  watch->poll.data = watch;
  if (callback_open(&watch->callback, env, values[1], "PREFORKDWATCH") == napi_ok &&
      napi_add_async_cleanup_hook(env, watch_on_teardown, watch, &watch->hook) == napi_ok &&
      napi_create_external(env, watch, NULL, NULL, &handle) == napi_ok) {
    return handle;
  }
  handle = refuse(env);
  watch_release(watch);
  return handle;
}

/* Unwraps the handle that watchOpen returned. */
static napi_status watch_of(napi_env env, napi_callback_info info, struct watch **watch) {
  napi_value values[1];
  napi_status status = arguments(env, info, 1, values);
  return status == napi_ok ? napi_get_value_external(env, values[0], (void **)watch) : status;
}

/* watchStart(watch): -EEXIST if another watch on the descriptor is started. */
static napi_value watch_start(napi_env env, napi_callback_info info) {
  struct watch *watch;
  CHECK(watch_of(env, info, &watch));
  return number(env, uv_poll_start(&watch->poll, UV_READABLE | UV_DISCONNECT, watch_on_poll));
}

/* watchStop(watch) */
static napi_value watch_stop(napi_env env, napi_callback_info info) {
  struct watch *watch;
  CHECK(watch_of(env, info, &watch));
  return number(env, uv_poll_stop(&watch->poll));
}

/* watchRef(watch): a started watch keeps the process alive. This is the default. */
static napi_value watch_ref(napi_env env, napi_callback_info info) {
  struct watch *watch;
  CHECK(watch_of(env, info, &watch));
  uv_ref((uv_handle_t *)&watch->poll);
  return number(env, 0);
}

/* watchUnref(watch): even a started watch does not keep the process alive. */
static napi_value watch_unref(napi_env env, napi_callback_info info) {
  struct watch *watch;
  CHECK(watch_of(env, info, &watch));
  uv_unref((uv_handle_t *)&watch->poll);
  return number(env, 0);
}

/*
 * watchClose(watch): must be the last call on a watch. The descriptor stays open and belongs to the
 * caller.
 */
static napi_value watch_close(napi_env env, napi_callback_info info) {
  struct watch *watch;
  CHECK(watch_of(env, info, &watch));
  watch_release(watch);
  return number(env, 0);
}

const struct function watch_calls[] = {
  { "watchOpen", watch_open },
  { "watchStart", watch_start },
  { "watchStop", watch_stop },
  { "watchRef", watch_ref },
  { "watchUnref", watch_unref },
  { "watchClose", watch_close },
  { NULL },
};
