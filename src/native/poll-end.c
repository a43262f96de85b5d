/*
 * Calls JavaScript at the end of a poll phase, before Node.js runs its immediates. Those run in a
 * check handle that is started once, and libuv runs the check handle that was started last first.
 */

#include "callback.h"
#include "calls.h"

#include <stdlib.h>

#include <uv.h>

/*
 * Both handles are started only while a call is due. The idle handle keeps the poll from blocking
 * meanwhile. The struct lives until the environment ends, when the async cleanup hook closes one
 * handle after the other.
 */
struct poll_end {
  uv_check_t check;
  uv_idle_t idle;
  size_t due_calls;
  struct callback callback;
  napi_async_cleanup_hook_handle hook;
};

static void poll_end_on_idle_close(uv_handle_t *idle) {
  struct poll_end *poll_end = idle->data;
  /* This also resumes a pending teardown. It fails only if there is no hook to remove. */
  if (poll_end->hook != NULL) (void)napi_remove_async_cleanup_hook(poll_end->hook);
  free(poll_end);
}

static void poll_end_on_check_close(uv_handle_t *check) {
  struct poll_end *poll_end = check->data;
  uv_close((uv_handle_t *)&poll_end->idle, poll_end_on_idle_close);
}

static void poll_end_release(struct poll_end *poll_end) {
  callback_close(&poll_end->callback);
  uv_close((uv_handle_t *)&poll_end->check, poll_end_on_check_close);
}

static void poll_end_on_teardown(napi_async_cleanup_hook_handle hook, void *data) {
  (void)hook;
  poll_end_release(data);
}

static void poll_end_on_idle(uv_idle_t *idle) {
  (void)idle;
}

/* A call that is requested from here starts the handles again, and so waits for the next poll. */
static void poll_end_on_check(uv_check_t *check) {
  struct poll_end *poll_end = check->data;
  size_t count = poll_end->due_calls;
  poll_end->due_calls = 0;
  /* libuv documents that these two always succeed. */
  (void)uv_check_stop(check);
  (void)uv_idle_stop(&poll_end->idle);
  note_event_loop_busy(check->loop);
  for (; count > 0; count--) callback_call(&poll_end->callback, 0, NULL);
}

/* pollEndOpen(callback): returns the handle for pollEndRequest. */
static napi_value poll_end_open(napi_env env, napi_callback_info info) {
  napi_value values[1], handle;
  uv_loop_t *loop;
  CHECK(arguments(env, info, 1, values));
  CHECK(napi_get_uv_event_loop(env, &loop));

  struct poll_end *poll_end = calloc(1, sizeof *poll_end);
  if (poll_end == NULL) return number(env, -ENOMEM);
  /* libuv documents that these two always succeed. */
  (void)uv_check_init(loop, &poll_end->check);
  (void)uv_idle_init(loop, &poll_end->idle);
  poll_end->check.data = poll_end->idle.data = poll_end;
  if (callback_open(&poll_end->callback, env, values[0], "PREFORKDPOLLEND") == napi_ok &&
      napi_add_async_cleanup_hook(env, poll_end_on_teardown, poll_end, &poll_end->hook) == napi_ok &&
      napi_create_external(env, poll_end, NULL, NULL, &handle) == napi_ok) {
    return handle;
  }
  handle = refuse(env);
  poll_end_release(poll_end);
  return handle;
}

/* pollEndRequest(handle): adds one call of the callback, and keeps the process alive until then. */
static napi_value poll_end_request(napi_env env, napi_callback_info info) {
  napi_value values[1];
  struct poll_end *poll_end;
  CHECK(arguments(env, info, 1, values));
  CHECK(napi_get_value_external(env, values[0], (void **)&poll_end));
  poll_end->due_calls++;
  /* These fail only without a callback, and do nothing if the handle is already started. */
  (void)uv_check_start(&poll_end->check, poll_end_on_check);
  (void)uv_idle_start(&poll_end->idle, poll_end_on_idle);
  return NULL;
}

const struct function poll_end_calls[] = {
  { "pollEndOpen", poll_end_open },
  { "pollEndRequest", poll_end_request },
  { NULL },
};
