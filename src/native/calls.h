/* Declares the addon's function tables, one per source file. */

#pragma once

#include "napi.h"

extern const struct function address_calls[], descriptor_calls[], event_loop_calls[], heap_limit_calls[],
  inspector_calls[], option_calls[], process_calls[], socket_calls[], watch_calls[];
extern const struct function byte_lock_calls[], poll_end_calls[], spawn_calls[], stack_calls[];

/* Builds an argv array from consecutive NUL-terminated strings. Returns NULL if out of memory. */
char **split_strings(char *texts, size_t size);

/* Records that this event loop has left its poll, if it is the loop that event-loop.c measures. */
struct uv_loop_s;
void note_event_loop_busy(const struct uv_loop_s *loop);

/* System constants exported to JavaScript. The table ends with a NULL name. */
extern const struct constant {
  const char *name;
  int value;
} constants[];
