/*
 * The system calls that Node.js does not offer. Used only by src/system/binding.ts.
 *
 * Each function makes one system call and decides nothing. It returns a value or a negated errno, both numbers, and never
 * retries. Arguments are trusted, because TypeScript has checked them. If one still cannot be converted, the function
 * throws.
 */

#include "calls.h"

NAPI_MODULE_INIT() {
  CHECK(add_functions(env, exports, address_calls));
  CHECK(add_functions(env, exports, descriptor_calls));
  CHECK(add_functions(env, exports, event_loop_calls));
  CHECK(add_functions(env, exports, inspector_calls));
  CHECK(add_functions(env, exports, option_calls));
  CHECK(add_functions(env, exports, process_calls));
  CHECK(add_functions(env, exports, socket_calls));
  CHECK(add_functions(env, exports, watch_calls));
  for (const struct constant *each = constants; each->name != NULL; each++) {
    CHECK(napi_set_named_property(env, exports, each->name, number(env, each->value)));
  }
  return exports;
}
