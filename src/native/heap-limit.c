/*
 * Gives the main thread more heap, once, at the moment when V8 would abort it. Node-API has no call
 * for this, so three functions of V8's public C++ API are linked weakly, by their mangled names. If
 * one is missing or its signature changes, it is NULL, and the process aborts at its limit as usual.
 */

#include "calls.h"

/* v8::NearHeapLimitCallback: returns the new limit of the old generation. */
typedef size_t (*limit_callback)(void *data, size_t current_limit, size_t initial_limit);

#define current_isolate _ZN2v87Isolate10GetCurrentEv
#define add_callback _ZN2v87Isolate24AddNearHeapLimitCallbackEPFmPvmmES1_
#define remove_callback _ZN2v87Isolate27RemoveNearHeapLimitCallbackEPFmPvmmEm
#define FROM_V8 extern __attribute__((weak, visibility("default")))

FROM_V8 void *current_isolate(void);
FROM_V8 void add_callback(void *isolate, limit_callback callback, void *data);
FROM_V8 void remove_callback(void *isolate, limit_callback callback, size_t restored_limit);

static struct {
  void *isolate;
  size_t min_bytes, max_bytes, reached_limit;
  /* NULL until reserveHeap(), and once the environment is torn down. */
  napi_threadsafe_function notify;
} reserve = { .max_bytes = SIZE_MAX };

/* Runs inside a garbage collection, so it must not call JavaScript. */
static size_t on_heap_limit(void *data, size_t current_limit, size_t initial_limit) {
  (void)data;
  (void)initial_limit;
  if (reserve.notify == NULL) return current_limit;
  /* V8 calls only the newest callback. Next time, that is whichever was there before this one. */
  remove_callback(reserve.isolate, on_heap_limit, 0);
  reserve.reached_limit = current_limit;
  if (napi_call_threadsafe_function(reserve.notify, NULL, napi_tsfn_nonblocking) != napi_ok) return current_limit;
  /* V8 gives up from 80 % of the limit, so a full heap needs at least a quarter more. */
  size_t quarter = current_limit / 4;
  size_t bytes = quarter > reserve.min_bytes ? quarter : reserve.min_bytes;
  return current_limit + (bytes < reserve.max_bytes ? bytes : reserve.max_bytes);
}

/* watchHeapLimit(): Isolate::AddNearHeapLimitCallback. It changes nothing before reserveHeap(). */
static int watch_heap_limit(void) {
  if (reserve.isolate != NULL) return fail_with(EALREADY);
  if (current_isolate == NULL || add_callback == NULL || remove_callback == NULL) return fail_with(ENOTSUP);
  reserve.isolate = current_isolate();
  add_callback(reserve.isolate, on_heap_limit, NULL);
  return 0;
}

/* restoreHeapLimit(): takes the reserve back, and keeps it for the next time. */
static int restore_heap_limit(void) {
  if (reserve.reached_limit == 0) return fail_with(EINVAL);
  /* Only the removal of a callback lowers the limit, and V8 aborts if that callback is missing. */
  add_callback(reserve.isolate, on_heap_limit, NULL);
  remove_callback(reserve.isolate, on_heap_limit, reserve.reached_limit);
  add_callback(reserve.isolate, on_heap_limit, NULL);
  reserve.reached_limit = 0;
  return 0;
}

/* capHeapReserve(maxBytes) */
static napi_value cap_heap_reserve(napi_env env, napi_callback_info info) {
  napi_value value;
  int64_t max_bytes;
  CHECK(arguments(env, info, 1, &value));
  CHECK(napi_get_value_int64(env, value, &max_bytes));
  if (max_bytes < 0) return number(env, -EINVAL);
  reserve.max_bytes = (size_t)max_bytes;
  return number(env, 0);
}

static void forget_notify(napi_env env, void *data, void *hint) {
  (void)env;
  (void)data;
  (void)hint;
  reserve.notify = NULL;
}

static void call_back(napi_env env, napi_value callback, void *context, void *data) {
  (void)context;
  (void)data;
  napi_value receiver;
  if (env == NULL || napi_get_undefined(env, &receiver) != napi_ok) return;
  napi_value limit = number(env, (int64_t)reserve.reached_limit);
  /* Node.js reports an exception of the callback. */
  (void)napi_call_function(env, receiver, callback, 1, &limit, NULL);
}

/* reserveHeap(minBytes, callback): once the limit was raised, the event loop calls back with the old one. */
static napi_value reserve_heap(napi_env env, napi_callback_info info) {
  napi_value values[2], name;
  uint32_t min_bytes;
  CHECK(arguments(env, info, 2, values));
  CHECK(napi_get_value_uint32(env, values[0], &min_bytes));
  if (reserve.isolate == NULL) return number(env, -ENOTSUP);
  if (reserve.notify != NULL) return number(env, -EALREADY);
  reserve.min_bytes = min_bytes;
  CHECK(napi_create_string_utf8(env, "preforkd:heap", NAPI_AUTO_LENGTH, &name));
  CHECK(napi_create_threadsafe_function(env, values[1], NULL, name, 0, 1, NULL, forget_notify, NULL, call_back,
                                        &reserve.notify));
  CHECK(napi_unref_threadsafe_function(env, reserve.notify));
  return number(env, 0);
}

const struct function heap_limit_calls[] = {
  { "watchHeapLimit", .none = watch_heap_limit },
  { "reserveHeap", reserve_heap },
  { "capHeapReserve", cap_heap_reserve },
  { "restoreHeapLimit", .none = restore_heap_limit },
  { NULL },
};
