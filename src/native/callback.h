/* A JavaScript function that a libuv handle calls from the event loop. */

#pragma once

#include "napi.h"

/* Must start zeroed. */
struct callback {
  napi_env env;
  napi_ref function;
  napi_async_context context;
};

/* `type` is the name that async hooks see. Call callback_close even if this fails. */
static inline napi_status callback_open(struct callback *callback, napi_env env, napi_value function, const char *type) {
  napi_value name;
  callback->env = env;
  napi_status status = napi_create_string_latin1(env, type, NAPI_AUTO_LENGTH, &name);
  if (status == napi_ok) status = napi_create_reference(env, function, 1, &callback->function);
  return status == napi_ok ? napi_async_init(env, NULL, name, &callback->context) : status;
}

/* These Node-API calls fail only if the environment has already ended, when they no longer matter. */
static inline void callback_close(struct callback *callback) {
  if (callback->context != NULL) (void)napi_async_destroy(callback->env, callback->context);
  if (callback->function != NULL) (void)napi_delete_reference(callback->env, callback->function);
}

enum { MAX_CALLBACK_ARGUMENTS = 2 };

/*
 * Calls the function with integers, and then runs its ticks and promises. An exception becomes an
 * uncaught exception, as in any event handler.
 */
static inline void callback_call(const struct callback *callback, size_t count, const int *numbers) {
  napi_env env = callback->env;
  napi_handle_scope scope;
  napi_value function, error, values[MAX_CALLBACK_ARGUMENTS] = { NULL };
  if (napi_open_handle_scope(env, &scope) != napi_ok) return;

  napi_status called = napi_get_reference_value(env, callback->function, &function);
  for (size_t i = 0; i < count && called == napi_ok; i++) called = napi_create_int32(env, numbers[i], &values[i]);
  if (called == napi_ok) called = napi_make_callback(env, callback->context, function, function, count, values, NULL);
  if (called == napi_pending_exception && napi_get_and_clear_last_exception(env, &error) == napi_ok) {
    (void)napi_fatal_exception(env, error);
  }
  (void)napi_close_handle_scope(env, scope);
}
