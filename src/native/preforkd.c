/*
 * The addon with the system calls that Node.js lacks. Used only by src/system/binding.ts.
 *
 * Each function makes one system call, has no policy and never retries. It returns a value or a
 * negated errno. Arguments are trusted, because TypeScript has checked them; one that cannot be
 * converted throws.
 */

#include "calls.h"

NAPI_MODULE_INIT() {
  CHECK(add_functions(env, exports, address_calls));
  CHECK(add_functions(env, exports, byte_lock_calls));
  CHECK(add_functions(env, exports, descriptor_calls));
  CHECK(add_functions(env, exports, event_loop_calls));
  CHECK(add_functions(env, exports, heap_limit_calls));
  CHECK(add_functions(env, exports, inspector_calls));
  CHECK(add_functions(env, exports, option_calls));
  CHECK(add_functions(env, exports, poll_end_calls));
  CHECK(add_functions(env, exports, process_calls));
  CHECK(add_functions(env, exports, socket_calls));
  CHECK(add_functions(env, exports, spawn_calls));
  CHECK(add_functions(env, exports, stack_calls));
  CHECK(add_functions(env, exports, watch_calls));
  for (const struct constant *each = constants; each->name != NULL; each++) {
    CHECK(napi_set_named_property(env, exports, each->name, number(env, each->value)));
  }
  return exports;
}
